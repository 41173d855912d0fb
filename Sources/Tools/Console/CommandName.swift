import Synchronization

extension CommandLine {
    private static let currentVerb = Mutex("")

    /// The command being run, such as `status` or `volume put`; empty if the arguments name none. The program sets it once, at its start.
    package static var verb: String {
        get { currentVerb.withLock { $0 } }
        set { currentVerb.withLock { $0 = newValue } }
    }
}
