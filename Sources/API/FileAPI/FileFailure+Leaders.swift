// A network file system's leader alone holds the uncommitted writes of open files, so they end with its leadership.

extension FileFailure {
    package static let lostWritesCause = "the server has changed and lost writes that were not committed"
    package static let movedLeadershipCause = "leadership has moved"

    /// Whether the writes of an open file were lost in a change of leader. Writing the whole file again is safe.
    package var hasLostWritesToNewLeader: Bool { cause == Self.lostWritesCause || cause == Self.movedLeadershipCause }
}
