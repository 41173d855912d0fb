import Primitives

/// The attributes that are served, by their numbers (RFC 8881 §5, RFC 7862 §12.2, RFC 8275 §5, RFC 8276 §8.2).
enum Attribute: Int, CaseIterable {
    case supported = 0
    case type = 1
    case handleExpiry = 2
    case change = 3
    case size = 4
    case linkSupport = 5
    case symlinkSupport = 6
    case namedAttributes = 7
    case filesystem = 8
    case uniqueHandles = 9
    case leaseTime = 10
    case readError = 11
    case acl = 12
    case aclSupport = 13
    case canSetTime = 15
    case caseInsensitive = 16
    case casePreserving = 17
    case chownRestricted = 18
    case handle = 19
    case fileID = 20
    case filesAvailable = 21
    case filesFree = 22
    case filesTotal = 23
    case homogeneous = 26
    case maximumFileSize = 27
    case maximumLinks = 28
    case maximumName = 29
    case maximumRead = 30
    case maximumWrite = 31
    case mode = 33
    case noTruncation = 34
    case links = 35
    case owner = 36
    case ownerGroup = 37
    case quotaAvailable = 38
    /// Before a user is warned, which nobody is.
    case quotaAvailableSoft = 39
    case quotaUsed = 40
    case rawDevice = 41
    case spaceAvailable = 42
    case spaceFree = 43
    case spaceTotal = 44
    case spaceUsed = 45
    case accessed = 47
    case setAccessed = 48
    case born = 50
    case timeDelta = 51
    case changed = 52
    case modified = 53
    case setModified = 54
    case mountedOnFileID = 55
    case exclusiveCreate = 75
    case cloneBlockSize = 77
    /// The mode that a program gave, and its umask.
    case modeAndUmask = 81
    case extendedAttributes = 82

    /// The minor version that it came with.
    var minor: UInt32 {
        switch self {
        case .exclusiveCreate: 1
        case .cloneBlockSize, .modeAndUmask, .extendedAttributes: 2
        default: 0
        }
    }
    /// They are set, and never told.
    var isSetOnly: Bool { self == .setAccessed || self == .setModified || self == .modeAndUmask }
    /// They are the file system's, and are asked for once more.
    var isOfSpace: Bool {
        switch self {
        case .filesAvailable, .filesFree, .filesTotal, .spaceAvailable, .spaceFree, .spaceTotal, .quotaAvailable, .quotaAvailableSoft,
            .quotaUsed:
            true
        default: false
        }
    }
}

/// bitmap4.
struct AttributeSet: Hashable, Sendable {
    private var bits: UInt128 = 0

    /// Numbers from 127 on, which no attribute has, count as one.
    init(words: [UInt32] = []) {
        for (place, word) in words.enumerated() where word != 0 { bits |= place < 4 ? UInt128(word) << (32 * place) : 1 << 127 }
    }

    init(_ attributes: [Attribute]) { for attribute in attributes { insert(attribute) } }
    private init(bits: UInt128) { self.bits = bits }

    static func supported(minor: UInt32) -> AttributeSet { byMinor[Int(min(minor, 2))] }
    private static let byMinor = (0...2).map { minor in AttributeSet(Attribute.allCases.filter { $0.minor <= minor }) }
    /// What SETATTR takes, and what only operations that make something take.
    static let settable = AttributeSet([.size, .acl, .mode, .owner, .ownerGroup, .setAccessed, .setModified, .modeAndUmask])
    /// What OPEN with EXCLUSIVE4_1 takes.
    static let exclusive = settable
    static let setOnly = AttributeSet(Attribute.allCases.filter(\.isSetOnly))
    static let ofSpace = AttributeSet(Attribute.allCases.filter(\.isOfSpace))

    func contains(_ attribute: Attribute) -> Bool { bits >> attribute.rawValue & 1 == 1 }
    mutating func insert(_ attribute: Attribute) { bits |= 1 << attribute.rawValue }
    mutating func remove(_ attribute: Attribute) { bits &= ~(1 << attribute.rawValue) }

    func intersection(_ other: AttributeSet) -> AttributeSet { AttributeSet(bits: bits & other.bits) }
    func subtracting(_ other: AttributeSet) -> AttributeSet { AttributeSet(bits: bits & ~other.bits) }
    func isSubset(of other: AttributeSet) -> Bool { subtracting(other).isEmpty }
    func isDisjoint(with other: AttributeSet) -> Bool { intersection(other).isEmpty }
    var isEmpty: Bool { bits == 0 }

    /// In the order of their numbers, which is that of their values.
    var attributes: [Attribute] {
        var found: [Attribute] = []
        found.reserveCapacity(bits.nonzeroBitCount)
        var rest = bits
        while rest != 0 {
            if let attribute = Attribute(rawValue: rest.trailingZeroBitCount) { found.append(attribute) }
            rest &= rest - 1
        }
        return found
    }

    /// Without words of zeros at the end.
    func encode(to writer: inout XDRWriter) {
        let count = (128 - bits.leadingZeroBitCount + 31) / 32
        writer.write(UInt32(count))
        for place in 0..<count { writer.write(UInt32(truncatingIfNeeded: bits >> (32 * place))) }
    }
}
