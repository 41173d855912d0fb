import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// A program that goes through many directories, from another region.
@Suite struct TreeWalkTests {
    /// Directories `0` to `count - 1` with a file each, listed in an order that is not that of their names. It counts round trips that have to
    /// wait for each other: what is asked when the program has waited for n of them comes with the one after.
    private final class Tree: MountableSession {
        struct State {
            var waits = 0
            /// With which round trip came the attributes of a name, and the listing of a directory.
            var names: [[UInt8]: Int] = [:]
            var listings: [InodeID: Int] = [:]
            var asked = 0
            var made: [FilePath] = []
        }
        let state = Mutex(State())
        let count: Int

        init(_ count: Int) { self.count = count }

        static func attributes(_ inode: UInt64, _ type: FileType) -> FileAttributes {
            let time = WallTime(nanoseconds: 0)
            return FileAttributes(
                inode: InodeID(inode), type: type, mode: 0o755, links: 1, owner: 0, group: 0, size: 0, accessed: time, modified: time,
                changed: time, changeID: 1)
        }

        func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
            let value = state.withLock { state -> FileValue? in
                state.asked += 1
                switch operation {
                case .stat(let path, _):
                    guard let name = path.components.last, let number = UInt64(String(decoding: name, as: UTF8.self)) else { return nil }
                    state.names[name] = state.waits + 1
                    return .attributes(Self.attributes(100 + number, .directory))
                case .list(let path, let cookie, let limit):
                    state.listings[path.base] = state.waits + 1
                    guard path.base == .root else {
                        let made = state.made.filter { $0.base == path.base }.compactMap(\.name)
                        let entries = ([Array("file".utf8)] + made).enumerated().map { index, name in
                            FileEntry(
                                name: name, attributes: Self.attributes(path.base.rawValue * 1_000 + UInt64(index), .file),
                                cookie: 100 + UInt64(index))
                        }
                        return .entries(entries, nextCookie: nil)
                    }
                    // 77 has no divisor with any `count` of these tests.
                    let all = (0..<count).map { place in
                        let number = place * 77 % count
                        return FileEntry(
                            name: Array("\(number)".utf8), attributes: Self.attributes(100 + UInt64(number), .directory),
                            cookie: 100 + UInt64(place))
                    }
                    let page = all.filter { $0.cookie > cookie }.prefix(Int(limit))
                    return .entries(Array(page), nextCookie: page.last?.cookie == all.last?.cookie ? nil : page.last?.cookie)
                case .make(let path, _):
                    state.made.append(path)
                    return .attributes(Self.attributes(7, .directory))
                default: return nil
                }
            }
            guard let value else {
                throw FileFailure(.notSupported, operation: operation.name, object: "tree", cause: "the test has it so")
            }
            return (FileOutcome(value: value, cost: OperationCost()), nil)
        }

        /// The program has an answer.
        func wasGiven(_ trip: (State) -> Int?) { state.withLock { $0.waits = max($0.waits, trip($0) ?? 0) } }
    }

    private func mount(_ tree: Tree, from region: String = "away") -> MountedFiles {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        // Nothing grows old while a busy machine runs the test.
        options.attributeSeconds = 3_600
        (options.home, options.region) = ("home", region)
        return MountedFiles(endpoint: tree, options: options)
    }

    private func names(_ items: [DirectoryItem]) -> [String] { items.map { String(decoding: $0.name, as: UTF8.self) } }

    /// All names of the root directory. The kernel is given none of them, as if it believed them no more.
    private func root(_ mount: MountedFiles) async throws -> [[UInt8]] {
        let open = try mount.openDirectory(NodeTable.root)
        defer { mount.releaseDirectory(open) }
        return try await mount.entries(open, after: 2).map(\.name)
    }

    /// Looks a directory up and lists it.
    private func list(_ name: [UInt8], _ tree: Tree, _ mount: MountedFiles) async throws -> [String] {
        let found = try await mount.lookup(NodeTable.root, name)
        tree.wasGiven { $0.names[name] }
        #expect(found.seconds > 0 && found.seconds <= 3_600)
        let open = try mount.openDirectory(found.number)
        defer { mount.releaseDirectory(open) }
        let items = try await mount.entries(open, after: 2)
        tree.wasGiven { $0.listings[found.attributes.inode] }
        return names(items)
    }

    /// 400 one after the other, if each is asked for when the program comes to it.
    @Test(arguments: ["as listed", "by name", "from the end"]) func aWalkWaitsSeldom(way: String) async throws {
        let tree = Tree(200)
        let mount = mount(tree)
        var order = try await root(mount)
        #expect(order.count == 200 && order[1] == Array("77".utf8))
        if way == "by name" { order.sort { $0.lexicographicallyPrecedes($1) } }
        if way == "from the end" { order.reverse() }
        for name in order { #expect(try await list(name, tree, mount) == ["file"]) }
        let (waits, asked) = tree.state.withLock { ($0.waits, $0.asked) }
        #expect(waits <= 50, "\(waits) round trips")
        // Nothing was asked for twice.
        #expect(asked == 1 + 2 * 200)
    }

    @Test func beforeTheirOwnDoorNothingIsAskedAhead() async throws {
        let tree = Tree(200)
        let mount = mount(tree, from: "home")
        for name in try await root(mount).prefix(10) { _ = try await list(name, tree, mount) }
        #expect(tree.state.withLock { $0.asked } == 1 + 2 * 10)
    }

    /// What a program here has made is in the next listing, though that had come before.
    @Test func ownChangesAreSeen() async throws {
        let tree = Tree(200)
        let mount = mount(tree)
        let order = try await root(mount)
        for name in order[..<3] { _ = try await list(name, tree, mount) }
        // It is on its way, and waited for.
        let next = try await mount.lookup(NodeTable.root, order[3])
        let caller = Caller(user: 0, group: 0, umask: 0)
        _ = try await mount.names.make(Place(parent: next.number, name: Array("new".utf8)), .directory, mode: 0o755, by: caller)
        #expect(try await list(order[3], tree, mount) == ["file", "new"])
    }

    // MARK: The decision alone

    private let start = ContinuousClock.now
    private func name(_ number: Int) -> [UInt8] { Array("\(number)".utf8) }

    /// Knows 100 directories in the root, of which a program has listed the first two.
    private func begun() -> TreeWalk {
        var walk = TreeWalk()
        let entries = (0..<100).map {
            FileEntry(name: name($0), attributes: Tree.attributes(100 + UInt64($0), .directory), cookie: 100 + UInt64($0))
        }
        let begun = walk.learn(DirectoryPage(page: entries, isLast: true), of: .root, asked: 1, now: start)
        #expect(begun.isEmpty)
        for number in 0..<2 { #expect(walk.follow(name(number), in: .root, asked: 1, now: start).isEmpty) }
        return walk
    }

    private func answer(_ guess: TreeWalk.Guess) -> TreeWalk.Answer {
        .init(attributes: Tree.attributes(guess.child.inode.rawValue, .directory), page: DirectoryPage(isLast: true))
    }

    @Test func listingsGrowOld() throws {
        var walk = begun()
        let guesses = walk.follow(name(2), in: .root, asked: 1, now: start)
        #expect(guesses.map(\.child.name) == (3..<7).map(name))
        func seconds(_ count: Double) -> ContinuousClock.Instant { start + .seconds(count) }
        func find(_ place: Int, at moment: Double) -> TreeWalk.Guess? {
            walk.guess(now: seconds(moment), age: .seconds(3)) { $0.inode == guesses[place].child.inode }
        }
        for guess in guesses[..<3] { walk.end(guess, answer(guess), now: seconds(1)) }
        let first = try #require(find(0, at: 3.9))
        #expect(first.answer != nil && walk.take(first) != nil)
        // Given once, and dropped by a change of a name in it.
        #expect(find(0, at: 3.9) == nil)
        walk.drop(FilePath(base: guesses[1].child.inode, components: [name(1)]))
        #expect(find(1, at: 3.9) == nil && find(2, at: 3.9) != nil)
        #expect(find(2, at: 4) == nil)
        // Nobody waits for an answer that takes so long.
        #expect(find(3, at: 2.9) != nil && find(3, at: 3) == nil)
    }

    /// Where they are of no use, fewer are asked for.
    @Test func unusedGuessesAreGivenUp() {
        var walk = begun()
        for guess in walk.follow(name(2), in: .root, asked: 1, now: start) { walk.end(guess, answer(guess), now: start) }
        let later = start + .seconds(3)
        #expect(walk.guess(now: later, age: .seconds(3)) { _ in true } == nil)
        #expect(walk.follow(name(3), in: .root, asked: 1, now: later).count == 1)
    }

    /// A program that goes down from directory to directory comes to all that are in the next one.
    @Test func goingDown() {
        var walk = TreeWalk()
        func list(_ inode: UInt64, children: Range<UInt64>) -> [[UInt8]] {
            let entries = children.map { FileEntry(name: name(Int($0)), attributes: Tree.attributes($0, .directory), cookie: 100 + $0) }
            let page = DirectoryPage(page: entries, isLast: true)
            return walk.learn(page, of: InodeID(inode), asked: 1, now: start).map(\.child.name)
        }
        #expect(list(1, children: 10..<20).isEmpty)
        #expect(walk.follow(name(10), in: .root, asked: 1, now: start).isEmpty)
        #expect(list(10, children: 20..<23).isEmpty)
        #expect(walk.follow(name(20), in: InodeID(10), asked: 1, now: start).isEmpty)
        #expect(list(20, children: 30..<33) == [name(30), name(31), name(32)])
        // One whose own were left out: it looks at this level alone.
        #expect(walk.follow(name(21), in: InodeID(10), asked: 1, now: start).isEmpty)
        #expect(list(21, children: 40..<43).isEmpty)
    }

    /// Without an order nobody knows what comes next.
    @Test func hereAndThere() {
        var walk = begun()
        for number in [50, 20, 90, 70, 35] { #expect(walk.follow(name(number), in: .root, asked: 1, now: start).isEmpty) }
    }
}
