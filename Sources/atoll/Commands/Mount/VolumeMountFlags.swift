import ArgumentParser
import MountHost

/// The flags for `MountSpec.Option.sharing`.
struct VolumeMountFlags: ParsableArguments {
    @Option(help: ArgumentHelp("For volumes: background commit interval (default 5; 0 disables it).", valueName: "seconds"))
    var commitEvery: UInt64?
    @Option(
        help: ArgumentHelp("For writable volumes: reload this often, whenever that loses nothing (default 0: never).", valueName: "seconds")
    )
    var reloadEvery: UInt64?
    @Flag(help: "For volumes: fail flock and fcntl locks with EOPNOTSUPP. By default they hold within the mount, not between hosts.")
    var refuseLocks = false
    @Flag(help: "For volumes: leave locks to the kernel, allow the lock files of flufl.lock, and warn when mounting.")
    var localLocks = false
    @Flag(help: "For volumes: be the only writer. Other clients can read, and their changes are refused.")
    var exclusive = false
    @Flag(help: "With --exclusive: replace the writer. What it has synced is kept if its node is reachable.")
    var takeOver = false

    /// These options, and the command's own `switches`.
    func spec(with switches: [MountSpec.Option: Bool]) -> MountSpec {
        var spec = MountSpec()
        spec[.commitEvery] = commitEvery.map { .number($0) }
        spec[.reloadEvery] = reloadEvery.map { .number($0) }
        let own: [MountSpec.Option: Bool] = [
            .refuseLocks: refuseLocks, .localLocks: localLocks, .exclusive: exclusive, .takeOver: takeOver,
        ]
        for (option, isOn) in Array(own) + Array(switches) where isOn { spec[option] = .on }
        return spec
    }
}
