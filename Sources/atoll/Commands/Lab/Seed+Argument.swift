import ArgumentParser
import Experiments

extension Seed {
    /// Declare seed options `.unconditional`, so that `-1` is reported as out of range and not as an unknown option.
    @Sendable static func parse(_ text: String) throws -> UInt64 {
        guard let seed = value(of: text) else { throw ValidationError(hint) }
        return seed
    }
}
