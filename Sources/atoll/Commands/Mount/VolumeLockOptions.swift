import ArgumentParser

/// How a mounted volume answers `flock` and `fcntl` locks. By default they hold within the mount, and the first one causes a warning.
struct VolumeLockOptions: ParsableArguments {
    @Flag(help: "For volumes: fail flock and fcntl locks with EOPNOTSUPP. By default they hold within the mount, not between hosts.")
    var refuseLocks = false
    @Flag(help: "For volumes: leave locks to the kernel, allow the lock files of flufl.lock, and warn when mounting.")
    var localLocks = false

    func validate() throws {
        guard !(refuseLocks && localLocks) else { throw ValidationError("--refuse-locks and --local-locks conflict; give one of them") }
    }

    /// The same options as arguments of another command.
    var words: [String] {
        if refuseLocks { return ["--refuse-locks"] }
        return localLocks ? ["--local-locks"] : []
    }
}
