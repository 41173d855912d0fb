/// The share_access and share_deny pairs of the OPENs that were merged into one open state. Each value is at most 3.
struct ShareModes: Sendable {
    /// Bit `access << 2 | deny` is set for each pair.
    private var pairs: UInt16 = 0

    mutating func insert(access: UInt32, deny: UInt32) { pairs |= Self.bit(Self.mode(access, deny)) }

    /// Whether the pair is the union of some of the OPENs, as OPEN_DOWNGRADE requires (RFC 7530 §16.19.4).
    func isUnion(access: UInt32, deny: UInt32) -> Bool {
        let target = Self.mode(access, deny)
        var union: UInt32 = 0
        for mode in UInt32(0)..<16 where pairs & Self.bit(mode) != 0 && mode & ~target == 0 { union |= mode }
        return union == target
    }

    /// Drops the OPENs that exceed the pair.
    mutating func restrict(access: UInt32, deny: UInt32) {
        let target = Self.mode(access, deny)
        for mode in UInt32(0)..<16 where mode & ~target != 0 { pairs &= ~Self.bit(mode) }
    }

    private static func mode(_ access: UInt32, _ deny: UInt32) -> UInt32 { (access << 2) | deny }
    private static func bit(_ mode: UInt32) -> UInt16 { UInt16(1) << mode }
}
