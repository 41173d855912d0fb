import FileAPI
import Primitives
import Testing

@testable import FUSEMount

/// What a mount tells of a file by its path, without the kernel's looking it up.
@Suite struct ReportTests {
    private func give(_ name: String, in parent: UInt64, _ inode: UInt64, _ type: FileType, _ table: inout NodeTable) -> UInt64 {
        let time = WallTime(nanoseconds: 0)
        let attributes = FileAttributes(
            inode: InodeID(inode), type: type, mode: 0o755, links: 1, owner: 0, group: 0, size: 0, accessed: time, modified: time,
            changed: time, changeID: 1)
        let number = table.give(attributes.inode, type, at: Place(parent: parent, name: Array(name.utf8)))
        table.learn(number, attributes, asked: table.tick())
        return number
    }

    @Test func pathsAreFound() throws {
        var table = NodeTable(root: InodeID(1))
        let directory = give("d", in: NodeTable.root, 2, .directory, &table)
        let file = give("f", in: directory, 3, .file, &table)
        _ = give("link", in: NodeTable.root, 4, .symlink, &table)
        func find(_ path: String) throws -> (number: UInt64?, place: Place?)? {
            let asked = try #require(MountReport.asked(Array("system.atoll.explanation/\(path)".utf8)))
            #expect(asked.report == .explanation)
            return table.find(asked.names, from: NodeTable.root)
        }
        let found = try #require(try find("d/f"))
        #expect(found.number == file && found.place == Place(parent: directory, name: Array("f".utf8)))
        #expect(table.find([Array("f".utf8)], from: directory)?.number == file)
        // Somebody may have looked for it all the same.
        let missing = try #require(try find("d/none"))
        #expect(missing.number == nil && missing.place == Place(parent: directory, name: Array("none".utf8)))
        let unknown = try #require(try find("none/f"))
        #expect(unknown.number == nil && unknown.place == nil)
        #expect(try find("link") == nil && find("link/f") == nil)
    }

    @Test func othersTakeNoPath() {
        #expect(MountReport.asked(Array("system.atoll.statistics".utf8))?.names == [])
        #expect(MountReport.asked(Array("system.atoll.statistics/d".utf8)) == nil)
        #expect(MountReport.asked(Array("user.note".utf8)) == nil)
    }
}
