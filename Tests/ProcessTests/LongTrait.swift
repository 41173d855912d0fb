import TestSupport
import Testing

extension Trait where Self == ConditionTrait {
    /// A slow test of a feature that has quicker ones.
    static var long: Self { .enabled(if: Tier.isLong, "runs in make test-long") }
}
