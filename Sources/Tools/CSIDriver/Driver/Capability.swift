/// A VolumeCapability message.
struct Capability {
    /// The others change nothing: every mount has them.
    private static let flags = ["ro", "rw", "nosuid", "nodev", "noatime"]

    let isReadOnly: Bool
    /// SINGLE_NODE_SINGLE_WRITER, which Kubernetes calls ReadWriteOncePod.
    let isSingleWriter: Bool
    /// The pod's fsGroup.
    let group: UInt32?

    init(_ message: ProtobufMessage?) throws {
        guard let message else { throw RPCError(.invalidArgument, "volume_capability is missing") }
        guard let mount = try message.message(2) else {
            throw RPCError(.invalidArgument, "Atoll has no block volumes; use volumeMode: Filesystem")
        }
        let (flags, text) = (try mount.strings(2), try mount.string(3))
        // CSI forbids showing the options: they may hold secrets.
        guard flags.allSatisfy(Self.flags.contains) else {
            throw RPCError(.invalidArgument, "unsupported mount option; mountOptions may only have \(Self.flags.joined(separator: ", "))")
        }
        // SINGLE_NODE_READER_ONLY and MULTI_NODE_READER_ONLY.
        isReadOnly = try flags.contains("ro") || [2, 3].contains(message.message(3)?.number(1))
        isSingleWriter = try message.message(3)?.number(1) == 6
        group = UInt32(text)
        guard text.isEmpty || group != nil else { throw RPCError(.invalidArgument, "invalid mount group '\(text)'; expected a number") }
    }
}
