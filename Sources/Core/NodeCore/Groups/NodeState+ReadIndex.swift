import Consensus
import FileAPI
import Primitives

// Linearizable reads: how far a replica must be before it may answer (Ongaro's thesis, §6.4).

extension NodeState {
    /// The index up to which a replica must have applied to read what was current when it asked.
    mutating func readIndex(_ group: GroupID, _ place: Step, _ progress: inout RequestProgress, into effects: inout [Effect])
        throws(Interrupt) -> UInt64
    {
        if !progress.hasBegun(place) {
            let token = requests.willRequestRead(place, &progress)
            driveRaft(.group(group, .read(ReadToken(token.rawValue))), into: &effects)
            requests.didRequestRead(place, token: token, &progress)
        }
        guard let value = progress.result(of: place) else { throw .waiting }
        if case .failed(let failure) = value { throw .failure(failure) }
        guard case .index(let index) = value else { preconditionFailure("a read index ended as \(value)") }
        return index
    }

    /// As `readIndex`, and tries again while nobody leads, until the request's deadline.
    mutating func patientReadIndex(_ group: GroupID, _ progress: inout RequestProgress, into effects: inout [Effect]) throws(Interrupt)
        -> UInt64
    {
        // One request may ask both the catalog and a file system.
        let index = group == .catalog ? 1 : 0
        var attempt = 0
        while true {
            do throws(Interrupt) {
                return try readIndex(group, Step(.readIndex, index, in: .leaderSearch, attempt: attempt), &progress, into: &effects)
            } catch {
                guard case .failure(let failure) = error, failure.code == .unavailable else { throw error }
                try backOff(Step(.wait, index, in: .leaderSearch, attempt: attempt), for: .milliseconds(200), &progress)
                attempt += 1
            }
        }
    }

    mutating func readReady(_ group: GroupID, _ token: ReadToken, _ index: UInt64) {
        finishRead(group, WaitToken(token.rawValue), .index(index))
    }

    mutating func readFailed(_ group: GroupID, _ token: ReadToken) {
        let failure = FileFailure(
            .unavailable, operation: "read", object: "group \(group)", cause: "no leader has confirmed its leadership", hint: "try again")
        finishRead(group, WaitToken(token.rawValue), .failed(failure))
    }

    /// The request that asked may be the one that is being run, and is then not in the table.
    private mutating func finishRead(_ group: GroupID, _ token: WaitToken, _ value: StepValue) {
        if !requests.acceptImmediateRead(token, value) { resolve(token, value, wait: endedWait(readOf: group)) }
    }
}
