import FileAPI
import FileServer
import Namespace
import NodeCore
import Primitives

/// Groups of names and what was seen of them.
struct NamesGroups {
    private var histories: [NamesGroup: NamesHistory] = [:]  // looked up only
    /// Those of which something may still be told, in the order in which they were begun.
    private(set) var groups: [NamesGroup] = []
    /// By file system and place: the group in use.
    private var current: [Place: Int] = [:]  // looked up only

    /// Rebuilt file systems, whose names are not recorded.
    private var suspended: Set<Int> = []  // looked up only

    private struct Place: Hashable {
        let filesystem: Int
        let place: Int
    }

    /// Changes without an answer after which another group takes a group's place.
    private static let unansweredMax = 3
    /// Groups that are no longer used are looked at until the end, up to so many.
    private static let groupsMax = 32

    func group(_ filesystem: Int, _ place: Int) -> NamesGroup {
        NamesGroup(filesystem: filesystem, place: place, number: current[Place(filesystem: filesystem, place: place)] ?? 0)
    }

    mutating func suspend(_ filesystem: Int) {
        suspended.insert(filesystem)
        for group in groups where group.filesystem == filesystem { histories[group] = nil }
        groups.removeAll { $0.filesystem == filesystem }
    }

    mutating func add(_ operation: NamesOperation, _ group: NamesGroup) {
        guard !suspended.contains(group.filesystem) else { return }
        if histories[group] == nil {
            // One that was dropped is not begun again.
            guard group == self.group(group.filesystem, group.place) else { return }
            groups.append(group)
        }
        histories[group, default: NamesHistory()].add(operation)
        let place = Place(filesystem: group.filesystem, place: group.place)
        guard let history = histories[group], history.unanswered >= Self.unansweredMax, group.number == current[place] ?? 0 else { return }
        current[place] = group.number + 1
    }

    /// Fewer than `least` operations wait for more.
    mutating func advance(_ group: NamesGroup, pendingSince: Int64, least: Int) -> RegisterChecker.Verdict {
        guard histories[group]?.waiting ?? 0 >= least else { return .linearizable }
        return histories[group]?.advance(pendingSince: pendingSince) ?? .linearizable
    }

    /// The oldest of those that nobody uses any more are forgotten.
    mutating func forget() {
        while groups.count > Self.groupsMax {
            guard let place = groups.firstIndex(where: { $0 != group($0.filesystem, $0.place) }) else { return }
            histories[groups.remove(at: place)] = nil
        }
    }
}

// Jobs with groups of names, and what they say for the histories.
extension ClientPool {
    /// Clients that share a group.
    private static var namesClients: Int { 3 }

    mutating func makeNames(_ index: Int, _ world: inout World) -> Job {
        let filesystem = clients[index].plan.filesystem
        let group = world.names.group(filesystem, index / Self.namesClients)
        func below(_ count: Int) -> Int { clients[index].chance.below(count) }
        // The first of them is what they meet at.
        let first = [0, 0, 0, 1, 1, 2, 2, 3][below(8)]
        let second = (first + 1 + below(3)) % 4
        let action = Self.namesAction(below(100), isPlain: below(3) > 0)
        var spots = [first]
        switch action {
        case .rename, .exchange, .link: spots = [first, second]
        case .renameDirectory, .exchangeDirectories: spots = [first % 2, 1 - first % 2]
        case .makeDirectory, .removeDirectory, .listDirectory: spots = [first % 2]
        case .list: spots = []
        default: break
        }
        let length = UInt64(below(8) == 0 ? 4_200 + below(4_000) : 8 + below(300))
        var tag: UInt64 = 0
        if action == .append || action == .overwrite { tag = WrittenValue(rawValue: world.histories.newValue(length: length)).number }
        var job = Job(.names)
        job.names = NamesJob(
            group, action, spots, makesGroup: clients[index].namesGroup != group, splits: world.mutant == .renameInTwo,
            share: UInt64(below(120)), tag: tag, length: length)
        return job
    }

    private static func namesAction(_ draw: Int, isPlain: Bool) -> NamesJob.Action {
        switch draw {
        case 0..<12: .create
        case 12..<25: .append
        case 25..<37: .overwrite
        case 37..<41: .truncate
        case 41..<50: .rename(noReplace: !isPlain)
        case 50..<54: .exchange
        case 54..<60: .link
        case 60..<66: .unlink
        case 66..<71: .makeDirectory
        case 71..<74: .removeDirectory
        case 74..<77: isPlain ? .renameDirectory(noReplace: false) : .exchangeDirectories
        case 77..<79: .renameDirectory(noReplace: true)
        case 79..<86: .list
        case 86..<89: .listDirectory
        case 89..<92: .copy
        default: .read
        }
    }

    // MARK: Answers

    mutating func namesAnswered(_ index: Int, _ value: FileValue, _ data: Content?, _ world: inout World) {
        guard var task = clients[index].job?.names else { return }
        let call = task.call
        var answer = NamesOperation.Answer.done
        switch (task.step, value) {
        case (.makeGroup, _): clients[index].namesGroup = task.group
        case (.find(let which), .attributes(let found)):
            task.found(directory: found.inode.rawValue, which)
            answer = .directory(found.inode.rawValue)
        case (.open, .opened(_, let found)), (.stat, .attributes(let found)):
            if case .opened(let handle, _) = value { (task.handle, task.openedAt) = (handle, task.began) }
            task.found(found)
            answer = .file(found.inode.rawValue, size: found.size, links: Int(found.links))
        case (.read, _): answer = .bytes(data ?? Content())
        case (.act, .copied(let length)): answer = .copied(length)
        case (.act, .entries(let entries, _)): answer = .names(World.numbers(entries, isTop: task.action == .list))
        default: break
        }
        if let call {
            if task.isChange { world.wasServed(task.group.filesystem) }
            // A reader may be shown what was there when it opened the file.
            tell(index, task, call, answer, began: task.step == .read ? task.openedAt : task.began, &world)
        }
        task.goOn()
        // An empty file has nothing to be read.
        if task.step == .read, task.size == 0 { task.goOn() }
        clients[index].job?.names = task
        guard task.next == nil else { return schedule(index, after: 1_000, &world) }
        endNames(index, &world)
    }

    mutating func namesFailed(_ index: Int, _ failure: FileFailure, _ world: inout World) {
        guard let job = clients[index].job, var task = job.names else { return }
        // Invalid: the ranges of one file overlap.
        let isAnswer = failure.isAnswer || failure.code == .invalid && task.action == .copy
        // Another client has made the group first.
        let isGroupMade = task.step == .makeGroup && failure.code == .exists
        if isGroupMade { clients[index].namesGroup = task.group }
        if isGroupMade || isAnswer && task.step == .removeTarget {
            task.goOn()
            clients[index].job?.names = task
            return schedule(index, after: 1_000, &world)
        }
        guard isAnswer, task.step != .makeGroup else {
            world.statistics.failedOperations += 1
            abandon(job, index, isUnknown: !failure.saysNothingHappened, &world)
            return startOver(index, &world)
        }
        if let call = task.call {
            tell(index, task, call, .refused(failure.code), began: task.step == .read ? task.openedAt : task.began, &world)
        }
        // A file that stays open is closed with the session.
        if task.step == .read || task.step == .write { leaveSession(index, &world) }
        endNames(index, &world)
    }

    /// A change that came to no end may have happened, or happen later.
    func abandonNames(_ index: Int, _ task: NamesJob, isUnknown: Bool, _ world: inout World) {
        guard isUnknown, task.isChange, let call = task.call else { return }
        tell(index, task, call, .unknown, began: task.began, &world)
    }

    private func tell(
        _ index: Int, _ task: NamesJob, _ call: NamesOperation.Call, _ answer: NamesOperation.Answer, began: Int64, _ world: inout World
    ) {
        let ended = answer == .unknown ? nil : world.now
        let operation = NamesOperation(client: index, call: call, answer: answer, began: began, ended: ended)
        world.trace.line(world.now, "\(task.group.path): \(operation.words)")
        world.statistics.checks.count(.linearizability)
        world.names.add(operation, task.group)
    }

    private mutating func endNames(_ index: Int, _ world: inout World) {
        guard let job = clients[index].job else { return }
        noteJob(index, job, isDone: true, &world)
        clients[index].job = nil
        think(index, &world)
    }

}
