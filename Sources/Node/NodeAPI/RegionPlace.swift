/// Where a region is, for drawing it on a map.
package struct RegionPlace: Sendable, Hashable {
    package var title: String
    /// Degrees north and east.
    package var latitude: Double
    package var longitude: Double

    package init(title: String, latitude: Double, longitude: Double) {
        self.title = title
        self.latitude = latitude
        self.longitude = longitude
    }
}
