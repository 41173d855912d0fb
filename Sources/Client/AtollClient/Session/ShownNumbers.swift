import FileAPI
import Primitives

/// The numbers by which a mount shows objects, and those by which its present session knows them. They are the same as
/// long as the first session lasts. One that takes its place numbers anew what had been made since the last version, and
/// may give a number again that stands for something else here.
struct ShownNumbers {
    /// From here on numbers are of a session, and not of the file system.
    private static let sessionsOwn: UInt64 = 1 << 61

    private static let limit = 1 << 20

    private var current: [InodeID: InodeID] = [:]
    private var shown: [InodeID: InodeID] = [:]
    /// The shown numbers of objects that earlier sessions restaged, by the numbers that a commit would have given them.
    private var restaged: [InodeID: InodeID] = [:]
    private var fresh = sessionsOwn
    private var isFirst = true

    /// Nothing has to be translated.
    var areTheSame: Bool { isFirst }

    static func isSessionsOwn(_ number: InodeID) -> Bool { number.rawValue >= sessionsOwn }

    /// Another session begins: nothing is known of its numbers.
    mutating func beginAnew() {
        if restaged.count >= Self.limit { restaged = [:] }
        for (number, real) in current where real.committed != real && real != number { restaged[real.committed] = number }
        isFirst = false
        current = [:]
        shown = [:]
    }

    mutating func learn(_ number: InodeID, is real: InodeID) {
        // What is forgotten is found again by its name.
        if current.count >= Self.limit { (current, shown) = ([:], [:]) }
        current[number] = real
        shown[real] = number
    }

    /// The session's number of what is shown as `number`; nil where it has to be looked for by name.
    func real(_ number: InodeID) -> InodeID? {
        if let known = current[number] { return known }
        return isFirst || !Self.isSessionsOwn(number) ? number : nil
    }

    /// A successor knows an object that an earlier session created by its committed number. If the owner still uses the number from
    /// before the commit, the object keeps it: the kernel would treat a second number as another file.
    mutating func show(_ real: InodeID, isInUse: (InodeID) -> Bool) -> InodeID {
        if let known = shown[real] { return known }
        let provisional = InodeID(real.rawValue | 1 << 63)
        let original = restaged[real] ?? (provisional.committed == real ? provisional : nil)
        if let original, current[original] == nil, isInUse(original) {
            learn(original, is: real)
            return original
        }
        guard !isFirst, Self.isSessionsOwn(real) else { return real }
        fresh += 1
        // Each session draws its chosen numbers from a random place, so they can be shown as they are.
        let number = real.committed != real && current[real] == nil && !isInUse(real) ? real : InodeID(fresh)
        learn(number, is: real)
        return number
    }
}
