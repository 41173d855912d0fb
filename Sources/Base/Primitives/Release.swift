/// This release of Atoll, and the programs that it runs beside.
package enum Release {
    /// The only source of the number. `deploy/release.py` copies it to the SDK, the charts and the manual.
    package static let number = "0.2.0"
    /// The highest feature level that this release supports.
    package static let featureLevel: UInt16 = 25
    /// The level of the previous release. Nodes and mounts of a lower level are refused, but their stored data opens.
    package static let floor: UInt16 = 24
}
