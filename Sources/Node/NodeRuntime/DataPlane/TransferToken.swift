import Primitives

/// The layout of the token of a push or pin. Bits 0 to 39 count transfers, and bits 40 to 62 hold the group of the file system that
/// the chunks belong to, or 0 for none.
enum TransferToken {
    private static let groupShift: UInt64 = 40
    private static let largestGroup: UInt64 = (1 << 23) - 1

    /// The group's bits of a token. A group whose number does not fit is left out.
    static func bits(of group: GroupID?) -> UInt64 {
        guard let number = group?.rawValue, number <= largestGroup else { return 0 }
        return number << groupShift
    }

    static func group(of token: UInt64) -> GroupID? {
        let number: UInt64 = (token >> groupShift) & largestGroup
        return number == 0 ? nil : GroupID(number)
    }
}
