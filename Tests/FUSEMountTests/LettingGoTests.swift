import FileAPI
import Glibc
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// What a mount has to know for the kernel's sake, and how much of it there is.
@Suite(.timeLimit(.minutes(1))) struct LettingGoTests {
    private let mount: MountedFiles

    init() {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        options.knownLimit = 1_000
        mount = MountedFiles(endpoint: FileOfBytes([]), options: options)
    }

    /// As the kernel does it: an object without a name is forgotten.
    private func beKernel() {
        mount.kernel.notify.set { [weak mount] parent, what in
            guard let mount, case .name(let name) = what else { return }
            let number = mount.inodes.with { $0.number(at: Place(parent: parent, name: name)) }
            if let number { mount.forget(number, 1) }
        }
    }

    private func place(_ index: Int) -> Place { Place(parent: NodeTable.root, name: Array("\(index)".utf8)) }

    private func give(_ index: Int, _ type: FileType = .file) -> UInt64 {
        let time = WallTime(nanoseconds: 0)
        let attributes = FileAttributes(
            inode: InodeID(UInt64(1_000 + index)), type: type, mode: 0o755, links: 1, owner: 0, group: 0, size: 0, accessed: time,
            modified: time,
            changed: time, changeID: 1)
        return mount.give(attributes, at: place(index)).number
    }

    /// Gives what a walk finds, and waits now and then, as programs do.
    private func walk(_ range: Range<Int>) async -> Int {
        var most = 0
        for index in range {
            _ = give(index)
            guard index % 50 == 0 else { continue }
            while mount.inodes.with({ $0.isEvicting }) { await Task.yield() }
            most = max(most, known)
        }
        return most
    }

    private var known: Int { mount.inodes.with { $0.nodes.count } }
    private func isKnown(_ index: Int) -> Bool { mount.inodes.with { $0.number(at: place(index)) } != nil }

    @Test func aLongWalkIsForgotten() async {
        beKernel()
        let most = await walk(0..<20_000)
        // What comes between two looks is on top.
        #expect(most > 900 && most <= 1_050)
        #expect(isKnown(19_999) && isKnown(19_500) && !isKnown(0) && !isKnown(18_000))
    }

    /// Names of what programs use are not touched.
    @Test func whatIsUsedStays() async throws {
        beKernel()
        let file = try await mount.lookup(NodeTable.root, place(0).name).number
        let open = try await mount.open(file, flags: O_RDONLY).handle
        _ = give(1, .directory)
        _ = await walk(2..<5_000)
        #expect(isKnown(0) && isKnown(1) && !isKnown(2))
        // Once it is closed it goes like all others.
        await mount.release(open)
        _ = await walk(5_000..<8_000)
        #expect(!isKnown(0) && isKnown(1))
    }

    /// Where the kernel does not let go as fast as they come listings give no more.
    @Test func listingsStop() async {
        _ = await walk(0..<1_400)
        #expect(mount.inodes.with { $0.hasRoom })
        _ = await walk(1_400..<1_600)
        #expect(known == 1_601 && !mount.inodes.with { $0.hasRoom })
    }

    /// They stay, and are on top of the files that there may be.
    @Test func manyDirectories() async {
        beKernel()
        for index in 0..<5_000 { _ = give(index, .directory) }
        let most = await walk(5_000..<15_000)
        #expect(mount.inodes.with { $0.hasRoom })
        #expect(most > 5_900 && most <= 6_050)
        #expect(isKnown(0) && isKnown(14_500) && !isKnown(5_000))
        // The kernel forgets them.
        for index in 0..<5_000 { mount.forget(mount.inodes.with { $0.number(at: place(index)) }!, 1) }
        let left = await walk(15_000..<20_000)
        #expect(left > 900 && left <= 1_050)
    }

    /// Of the bytes that it takes for each object the table's own are the most.
    @Test func anObjectIsSmall() { #expect(MemoryLayout<Node>.stride <= 168) }
}
