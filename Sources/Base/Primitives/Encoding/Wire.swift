/// The wire between nodes (docs/formats/wire.md).
package enum Wire {
    /// The versions that this program speaks. Two nodes speak to each other where their ranges meet.
    package static let versions: ClosedRange<UInt32> = 2...8
}
