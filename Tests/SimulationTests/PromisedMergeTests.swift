import Testing

@testable import Simulation

/// What becomes of a commit whose files others have edited, renamed or removed since it began: the checker knows it by itself, and
/// sees content and conflict lists that are not so.
@Suite struct PromisedMergeTests {
    /// Both begin with f0 that holds 10 and f1 that holds 11.
    struct Meeting: CustomTestStringConvertible {
        let testDescription: String
        let others: [StagedChange]
        /// What the volume has by then.
        let head: [Int: UInt64]
        let own: [StagedChange]
        let becomes: [Int: UInt64]
        let conflicts: [Int]

        init(
            _ words: String, _ others: [StagedChange], _ head: [Int: UInt64], _ own: [StagedChange], _ becomes: [Int: UInt64],
            _ conflicts: [Int]
        ) {
            (testDescription, self.others, self.head) = (words, others, head)
            (self.own, self.becomes, self.conflicts) = (own, becomes, conflicts)
        }
    }

    static let meetings = [
        Meeting(" both edit it", [.edit(0, 20)], [0: 20, 1: 11], [.edit(0, 30)], [0: 30, 1: 11], [0]),
        Meeting(" replaced, then renamed", [.put(0, 20)], [0: 20, 1: 11], [.move(0, to: 2)], [2: 20, 1: 11], []),
        Meeting(" renamed, then edited", [.move(0, to: 2)], [2: 10, 1: 11], [.edit(0, 30)], [0: 30, 2: 10, 1: 11], [0]),
        Meeting(" both remove it", [.remove(0)], [1: 11], [.remove(0)], [1: 11], [0]),
        Meeting(" both rename it", [.move(0, to: 2)], [2: 10, 1: 11], [.move(0, to: 3)], [2: 10, 3: 10, 1: 11], [3]),
        Meeting(" both rename it alike", [.move(1, to: 0)], [0: 11], [.move(1, to: 0)], [0: 11], [1]),
        Meeting(" renamed, then rotated", [.move(1, to: 0)], [0: 11], [.move(0, to: 2), .move(1, to: 0)], [0: 11, 2: 11], [0]),
        Meeting(
            " renamed, then rotated downward", [.move(0, to: 1)], [1: 10], [.move(1, to: 2), .move(0, to: 1)], [1: 10, 2: 10], [1]),
        Meeting(" another put in its place, then removed", [.move(1, to: 0)], [0: 11], [.remove(0)], [:], [0]),
        Meeting("edited, then renamed", [.edit(0, 20)], [0: 20, 1: 11], [.move(0, to: 2)], [2: 20, 1: 11], []),
        Meeting("removed, then edited", [.remove(0)], [1: 11], [.edit(0, 30)], [0: 30, 1: 11], [0]),
        Meeting("removed, then renamed", [.remove(0)], [1: 11], [.move(0, to: 2)], [2: 10, 1: 11], [2]),
        Meeting("edited, then removed", [.edit(0, 20)], [0: 20, 1: 11], [.remove(0)], [1: 11], [0]),
        Meeting("renamed, then its name taken", [.move(0, to: 2)], [2: 10, 1: 11], [.put(2, 30)], [2: 30, 1: 11], [2]),
        Meeting("both make a file", [.put(5, 20)], [0: 10, 1: 11, 5: 20], [.put(5, 30)], [0: 10, 1: 11, 5: 30], [5]),
        Meeting("replaced, then edited", [.put(0, 20)], [0: 20, 1: 11], [.edit(0, 30)], [0: 30, 1: 11], [0]),
        Meeting("another put in its place, then edited", [.move(1, to: 0)], [0: 11], [.edit(0, 30)], [0: 30], [0]),
    ]

    /// What the checker says where the second commit became `files` and was told of `conflicts`.
    private func faults(
        _ meeting: Meeting, _ files: [Int: UInt64], _ conflicts: [Int], ifUnchanged: Bool = false, losing: UInt64 = 2
    ) -> [String] {
        var history = VolumeHistory(name: "v")
        var versions: [VolumeChecker.Version] = []
        func commit(_ changes: [StagedChange], base: UInt64, _ files: [Int: UInt64], _ conflicts: [Int], ifUnchanged: Bool = false) {
            let version = UInt64(versions.count + 1)
            let number = history.begin(
                CommitRecord(
                    client: 0, base: base, writes: [], changes: changes, ifUnchanged: ifUnchanged, began: Int64(version) * 10))
            history.ended(
                number, at: Int64(version) * 10 + 5, version: version,
                conflicts: conflicts.map { ToldConflict(path: Client.path($0), losing: losing) },
                isEmpty: false)
            versions.append(VolumeChecker.Version(number: version, commit: number, files: files))
        }
        commit([.put(0, 10), .put(1, 11)], base: 0, [0: 10, 1: 11], [])
        commit(meeting.others, base: 1, meeting.head, [])
        commit(meeting.own, base: 1, files, conflicts, ifUnchanged: ifUnchanged)
        return history.finish(kept: versions).map(\.1)
    }

    @Test(arguments: meetings) func whatIsPromisedPasses(meeting: Meeting) {
        #expect(faults(meeting, meeting.becomes, meeting.conflicts) == [])
    }

    @Test(arguments: meetings) func otherContentIsSeen(meeting: Meeting) {
        for name in 0...5 {
            var files = meeting.becomes
            files[name] = files[name] == nil ? 10 : nil
            #expect(faults(meeting, files, meeting.conflicts).contains { $0.contains("as f\(name), and the commits before it") })
            guard meeting.becomes[name] != nil else { continue }
            files[name] = 99
            #expect(!faults(meeting, files, meeting.conflicts).isEmpty, "f\(name) holds something else")
        }
        if meeting.head != meeting.becomes { #expect(!faults(meeting, meeting.head, meeting.conflicts).isEmpty, "the commit is lost") }
    }

    @Test(arguments: meetings) func whatIsNotToldIsSeen(meeting: Meeting) {
        for name in meeting.conflicts {
            let told = meeting.conflicts.filter { $0 != name }
            #expect(faults(meeting, meeting.becomes, told).contains { $0.hasSuffix("and did not say so") }, "of f\(name)")
        }
        #expect(
            faults(meeting, meeting.becomes, meeting.conflicts, ifUnchanged: true).contains {
                $0.contains("was to change nothing of others")
            }
                == !meeting.conflicts.isEmpty)
    }

    /// What others had written is in the version that the receipt names.
    @Test func whatLostIsKept() {
        let meeting = Self.meetings.first { $0.testDescription == "both make a file" }!
        #expect(faults(meeting, meeting.becomes, meeting.conflicts).isEmpty)
        for losing in [0, 1] as [UInt64] {
            #expect(
                faults(meeting, meeting.becomes, meeting.conflicts, losing: losing).contains {
                    $0.hasSuffix("and tells of no version that has it")
                })
        }
    }

    /// A conflict is about what both have touched.
    @Test(arguments: meetings) func whatNobodyElseTouchedIsNoConflict(meeting: Meeting) {
        #expect(faults(meeting, meeting.becomes, meeting.conflicts + [4]).contains { $0.contains("which not both have changed") })
    }

    /// To go back writes anew what had changed since, though it may be as it was: a conflict about it may be told.
    @Test func goingBackTouchesWhatHadChanged() {
        var model = VolumeModel()
        for (number, value) in [(1, 10), (2, 20), (3, 10)] as [(UInt64, UInt64)] {
            model.adopt(VolumeChecker.Version(number: number, commit: nil, files: [0: value, 1: 11]))
        }
        model.goBack(to: 1, as: 4)
        #expect(model.isTouched(0, after: 3) && !model.isTouched(1, after: 3))
    }
}
