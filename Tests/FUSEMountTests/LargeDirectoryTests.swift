import FileAPI
import Primitives
import Synchronization
import TestSupport
import Testing

@testable import FUSEMount

/// Programs that look at all files of a large directory, from another region.
@Suite(.timeLimit(.minutes(2))) struct LargeDirectoryTests {
    enum Order: CaseIterable { case listing, names }

    private func mount(_ directory: ManyFiles) -> MountedFiles {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        // Nothing grows old while a busy machine runs the test.
        options.attributeSeconds = 3_600
        (options.home, options.region) = ("home", "away")
        return MountedFiles(endpoint: directory, options: options)
    }

    /// One after the other they would be as many round trips as there are files.
    @Test(arguments: Tier.cases([600, 5_000, 26_000], quick: 2), Order.allCases) func fewAreAskedForAlone(_ count: Int, _ order: Order)
        async throws
    {
        let directory = ManyFiles(count)
        let mount = mount(directory)
        var files = directory.files
        if order == .names { files.sort { $0.name.lexicographicallyPrecedes($1.name) } }
        for file in files {
            let found = try await mount.lookup(NodeTable.root, file.name)
            #expect(found.attributes.inode == file.attributes.inode)
            // Pages come as soon as the answer for a name that was asked for after them.
            while mount.directories.prefetcher?.isFetching == true { await Task.yield() }
        }
        let asked = directory.state.withLock { $0 }
        #expect(asked.stats <= 12, "\(asked.stats) names were asked for alone")
        #expect(asked.entries <= count / 4 * 5 + 512, "\(asked.entries) entries came")
    }

    /// The kernel takes most entries of a large directory without attributes, and a program may seek past some.
    @Test(arguments: [false, true]) func onlyNamesThatAreGoneAreExpired(seeks: Bool) async throws {
        let directory = ManyFiles(600)
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        options.attributeSeconds = 3_600
        let mount = MountedFiles(endpoint: directory, options: options)
        for file in directory.files { _ = mount.give(file.attributes, at: Place(parent: NodeTable.root, name: file.name)) }
        var attributes = directory.files[0].attributes
        attributes.inode = InodeID(9_999)
        let gone = Place(parent: NodeTable.root, name: Array("gone".utf8))
        _ = mount.give(attributes, at: gone)
        let (effects, record) = AsyncStream.makeStream(of: NodeTable.Effect.self)
        mount.inodes.perform.set { record.yield($0) }

        let open = try mount.openDirectory(NodeTable.root)
        var offset: UInt64 = 2
        while let last = try await mount.entries(open, after: offset).last {
            offset = seeks ? max(last.offset, directory.files[550].cookie) : last.offset
        }
        record.finish()
        var expired: [Place] = []
        for await case .expire(_, let places, _) in effects { expired += places }
        let expected: [Place] = seeks ? [] : [gone]
        #expect(expired == expected)
    }

    /// The first page is short, and those behind it are not.
    @Test func aListing() async throws {
        let directory = ManyFiles(5_000)
        let mount = mount(directory)
        let open = try mount.openDirectory(NodeTable.root)
        var names: [[UInt8]] = []
        var offset: UInt64 = 2
        while let last = try await mount.entries(open, after: offset).map({ item in
            names.append(item.name)
            return item.offset
        }).last { offset = last }
        #expect(names == directory.files.map(\.name))
        #expect(directory.state.withLock { $0.listings } == 3)
    }

    // MARK: The decision alone

    /// A program at work, with a link that takes 70 ms one way and back.
    private struct Program {
        let directory: ManyFiles
        /// Seconds a page of 4,096 entries keeps the link busy.
        var page = 0.04
        /// Between two names.
        var pause = 0.0002
        var neighbours = Neighbours()
        var now = 0.0
        var waits = 0
        var entries = 0
        private let start = ContinuousClock.now
        private var linkIsFree = 0.0
        private var tick: UInt64 = 0
        private var coming: [(at: Double, page: Neighbours.Page, listing: DirectoryPage)] = []

        init(_ directory: ManyFiles) { self.directory = directory }

        private mutating func wait(until moment: Double) {
            now = max(now, moment)
            for answer in coming.filter({ $0.at <= now }) { neighbours.end(answer.page, answer.page.answered(by: answer.listing)) }
            coming.removeAll { $0.at <= now }
        }

        private mutating func ask(for page: Neighbours.Page) -> Double {
            let (found, next) = directory.page(after: page.begin, limit: page.limit)
            entries += found.count
            linkIsFree = max(linkIsFree, now) + Double(found.count) / 4_096 * self.page
            let at = linkIsFree + 0.07
            let listing = DirectoryPage(page: found, begin: page.begin, isLast: next == nil, asked: page.asked, came: start + .seconds(at))
            coming.append((at, page, listing))
            return at
        }

        mutating func look(at files: some Sequence<FileEntry>) {
            for file in files {
                wait(until: now + pause)
                tick += 1
                let (place, moment) = (Place(parent: 1, name: file.name), start + .seconds(now))
                var (item, next) = neighbours.look(place, lost: 0, asked: tick, now: moment, age: .seconds(3))
                // Nothing is told that is older than the kernel would believe it.
                if let item { #expect(moment - item.came < .seconds(3)) }
                let answers = next.map { ask(for: $0) }
                if item == nil, next.count == 1, next[0].begin == 0 {
                    waits += 1
                    wait(until: answers[0])
                    item = neighbours.find(place, lost: 0)
                }
                guard item == nil else { continue }
                waits += 1
                wait(until: now + 0.07)
            }
        }
    }

    /// For longer than anything is believed.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func pagesAreRenewedAheadOfTheProgram() {
        let directory = ManyFiles(26_000)
        var program = Program(directory)
        program.look(at: directory.files.sorted { $0.name.lexicographicallyPrecedes($1.name) })
        #expect(program.now > 5 && program.now < 10)
        #expect(program.waits < 30)
    }

    /// Too many to be kept: those ahead of the program are.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func inTheOrderOfTheListing() {
        let directory = ManyFiles(70_000)
        var program = Program(directory)
        program.look(at: directory.files)
        #expect(program.waits < 30)
        #expect(program.entries < 3 * 70_000)
        // Without an order they would be of no use, and are not asked for.
        var other = Program(directory)
        other.look(at: directory.files.sorted { $0.name.lexicographicallyPrecedes($1.name) }.prefix(1_000))
        #expect(other.entries == 512)
    }

    /// Where all can not come before the first are too old, the link is not filled with them again and again.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func aSlowLink() {
        let directory = ManyFiles(26_000)
        var program = Program(directory)
        program.page = 0.6
        program.look(at: directory.files.sorted { $0.name.lexicographicallyPrecedes($1.name) }.prefix(1_000))
        #expect(program.now > 50 && program.entries < 4 * 26_000)
        var other = Program(directory)
        other.page = 0.6
        other.look(at: directory.files)
        #expect(other.waits < 200)
    }

    /// Who looks at a name now and then has not all the others brought each time.
    @Test func nowAndThen() {
        let directory = ManyFiles(26_000)
        var program = Program(directory)
        program.pause = 0.5
        program.look(at: directory.files.sorted { $0.name.lexicographicallyPrecedes($1.name) }.prefix(200))
        #expect(program.entries == 512)
    }

    /// A page that could not be had is not asked for with each name, and what was removed here does not come back.
    @Test func whatIsNotToBeHad() {
        var neighbours = Neighbours()
        let (directory, now) = (ManyFiles(600), ContinuousClock.now)
        var asked = 0
        func look(_ place: Int, lost: UInt64 = 0, at moment: UInt64) -> (item: DirectoryItem?, next: [Neighbours.Page]) {
            neighbours.look(
                Place(parent: 1, name: directory.files[place].name), lost: lost, asked: moment, now: now, age: .seconds(3))
        }
        for place in 0..<20 {
            for page in look(place, at: 1).next {
                asked += 1
                neighbours.end(page, nil)
            }
        }
        #expect(asked == 1)
        neighbours = Neighbours()
        for place in 0..<4 {
            for page in look(place, at: 1).next {
                let (found, _) = directory.page(after: 0, limit: page.limit)
                neighbours.end(page, page.answered(by: DirectoryPage(page: found, came: now)))
            }
        }
        #expect(look(4, at: 2).item != nil)
        let removed = look(5, lost: 3, at: 4)
        #expect(removed.item == nil && removed.next.isEmpty)
    }
}
