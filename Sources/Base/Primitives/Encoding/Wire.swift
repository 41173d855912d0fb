/// The wire between nodes (docs/formats/wire.md).
package enum Wire {
    /// The versions that this program speaks. Two nodes connect if their ranges meet, so a release that changes the wire also speaks its
    /// predecessor's version.
    package static let versions: ClosedRange<UInt32> = 8...8
}
