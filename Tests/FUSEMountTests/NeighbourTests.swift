import FileAPI
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// Names of one directory that are looked up one after the other, from another region.
@Suite struct NeighbourTests {
    private let file = FileOfBytes([1, 2, 3])

    private func mount(from region: String) -> MountedFiles {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        options.attributeSeconds = 3_600
        file.state.withLock { $0.separatesNames = true }
        (options.home, options.region) = ("home", region)
        return MountedFiles(endpoint: file, options: options)
    }

    private func lookUp(_ names: [String], in mount: MountedFiles) async throws {
        for name in names {
            let entry = try await mount.lookup(NodeTable.root, Array(name.utf8))
            #expect(entry.seconds > 0 && entry.seconds <= 3_600)
        }
    }

    private var asked: [Int] { file.state.withLock { [$0.stats, $0.listings] } }

    @Test func afterAFewTheDirectoryIsListed() async throws {
        let names = "abcdefghijklmnopqrstuvwxyz".map { String($0) }
        file.state.withLock { $0.names = names }
        let mount = mount(from: "away")
        try await lookUp(Array(names[..<3]), in: mount)
        #expect(asked == [3, 0])
        try await lookUp(Array(names[3...]), in: mount)
        #expect(asked == [3, 1])
    }

    /// As `git status` looks at all that it knows, directory by directory.
    @Test func afterAFewDirectoriesOthersAreListedAtOnce() {
        var neighbours = Neighbours()
        let (start, age) = (ContinuousClock.now, Duration.seconds(3))
        /// After how many look-ups it is listed.
        func alone(_ directory: UInt64, at moment: ContinuousClock.Instant) -> Int {
            for count in 0..<10 {
                let place = Place(parent: directory, name: [UInt8(count)])
                guard let page = neighbours.look(place, lost: 0, asked: 1, now: moment, age: age).next.first else { continue }
                neighbours.end(page, page.answered(by: DirectoryPage(isLast: true, came: moment)))
                return count
            }
            return 10
        }
        #expect((1...5).map { alone($0, at: start) } == [3, 3, 3, 0, 0])
        // Nothing is known any more.
        #expect(alone(6, at: start + age) == 3)
    }

    /// The kernel was told of it a moment ago, and asks all the same: it wants to make the name, or to be sure.
    @Test func whatIsAskedAgainIsAsked() async throws {
        let mount = mount(from: "away")
        try await lookUp(["b", "c", "d", "a"], in: mount)
        #expect(asked == [3, 1])
        try await lookUp(["a"], in: mount)
        #expect(asked == [4, 1])
    }

    /// A directory was made in another, which a listing from before then told with one link too few (`check mount --faults`, seed 3057).
    @Test func aListingFromBeforeAChangeIsNotBelieved() async throws {
        let mount = mount(from: "away")
        let entry = try await mount.lookup(NodeTable.root, Array("a".utf8))
        func listed() -> DirectoryItem {
            DirectoryItem(name: Array("a".utf8), attributes: entry.attributes, offset: 3, asked: mount.inodes.tick())
        }
        // A name in it, and one of its own.
        for path in [FilePath(base: entry.attributes.inode, components: [[98]]), FilePath(base: .root, components: [[97]])] {
            let before = listed()
            _ = try? await mount.calls.ask(.remove(path: path, recursive: false))
            #expect(mount.give(before, in: NodeTable.root) == nil)
            #expect(mount.give(listed(), in: NodeTable.root) != nil)
        }
    }

    @Test func beforeTheirOwnDoorEachIsAsked() async throws {
        try await lookUp(["a", "f", "z", "a", "f", "z"], in: mount(from: "home"))
        #expect(asked == [6, 0])
    }

    /// What somebody else has made since the listing is there at once; what was removed here is gone.
    @Test func namesThatCameAndWent() async throws {
        let mount = mount(from: "away")
        // Behind the seam every name that is asked for alone is the same file.
        try await lookUp(["b", "c", "d", "a", "z"], in: mount)
        #expect(asked == [3, 1])
        try await lookUp(["new"], in: mount)
        #expect(asked == [4, 1])
        try await mount.remove(NodeTable.root, Array("z".utf8))
        try await lookUp(["a"], in: mount)
        #expect(asked[0] > 4)
    }

    /// A file that was written here since is not as the listing had it.
    @Test func whatWasWrittenSinceIsAsked() async throws {
        let mount = mount(from: "away")
        try await lookUp(["b", "c", "d", "a"], in: mount)
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let open = try await mount.open(number, flags: 1).handle
        _ = try await mount.write(open, offset: 3, .init(string: "more"))
        try await mount.close(open, owner: 0)
        #expect(try await mount.lookup(NodeTable.root, Array("f".utf8)).attributes.size == 7)
    }
}
