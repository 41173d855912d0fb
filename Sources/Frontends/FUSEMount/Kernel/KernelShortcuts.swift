/// The requests that the kernel need not send to a read-only mount of a volume. Each saves a round trip to the mount's process.
/// On a pinned mount, a cached file then costs no request at all. Passthrough and `--refuse-locks` need the opens.
struct KernelShortcuts: Sendable {
    /// FLUSH would only end `fcntl` locks. Those are all shared here, and end with the open file instead.
    let skipsFlush: Bool
    /// The kernel keeps listings and the targets of links.
    let keepsListings: Bool
    /// The kernel opens and closes files by itself (`ImplicitOpens`). It must then keep their locks too.
    let skipsOpens: Bool

    /// `isObserved`: an access log or a trace is to show each open and close.
    init(_ options: MountOptions, isObserved: Bool) {
        skipsFlush = options.kind == .volume && options.readOnly && !isObserved
        keepsListings = skipsFlush && options.isPinned && options.cachesUntilReload
        skipsOpens = keepsListings && !options.usesPassthrough && !options.refusesLocks
    }
}
