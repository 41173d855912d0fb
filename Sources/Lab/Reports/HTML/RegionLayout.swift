internal import Foundation

/// Where the regions and the words of a drawing go. Words are put one after the other, each where it covers no other, no
/// region and the fewest lines. What finds no room is left out, and the regions get numbers, by which a table tells all.
struct RegionLayout {
    struct Box {
        var left: Double
        var top: Double
        var width: Double
        var height: Double
        var right: Double { left + width }
        var bottom: Double { top + height }
        func overlaps(_ other: Box) -> Bool {
            left < other.right && other.left < right && top < other.bottom && other.top < bottom
        }
        func contains(_ point: Point) -> Bool { left < point.x && point.x < right && top < point.y && point.y < bottom }
    }

    struct Point {
        var x: Double
        var y: Double
    }

    struct Place {
        var region: ComparisonReport.MapSummary.Region
        var at: Point
        var isPrimary: Bool
    }

    /// Rises to the north: a quadratic Bézier curve.
    struct Arc {
        var from: Point
        var control: Point
        var to: Point
        var isPrimary: Bool
        var words: String
        func point(_ t: Double) -> Point {
            func mix(_ a: Double, _ b: Double, _ c: Double) -> Double { (1 - t) * (1 - t) * a + 2 * t * (1 - t) * b + t * t * c }
            return Point(x: mix(from.x, control.x, to.x), y: mix(from.y, control.y, to.y))
        }
    }

    /// One or two lines.
    struct Label {
        struct Line {
            var text: String
            var size: Int
            var weight = 400
            var className = ""
            /// Of the widest of the fonts that the page asks for: it may not be less than what a browser draws.
            var width: Double {
                let ems = text.unicodeScalars.reduce(0.0) { sum, letter in
                    switch letter {
                    case "i", "j", "l", "r", "t", "f", "I", " ", "-", ".", ",", "(", ")", "'": sum + 0.42
                    case "m", "w", "M", "W", "%", "@": sum + 0.98
                    default: sum + (letter.value < 0x1100 ? 0.66 : 1.05)
                    }
                }
                return ems * Double(size) * (weight > 400 ? 1.1 : 1)
            }
        }
        var lines: [Line]
        var box: Box
        var anchor: String
    }

    let width: Double
    let height: Double
    /// In order of their numbers.
    private(set) var places: [Place] = []
    private(set) var arcs: [Arc] = []
    private(set) var labels: [Label] = []
    let isNumbered: Bool
    private var hasAllNames = false
    /// The names of all regions and the round trips of all pairs have found room.
    private(set) var isComplete = false

    static let lineHeight = 16.0
    var radius: Double { isNumbered ? 9 : 7 }

    /// The first that has room for all it wants to say.
    static func best(_ map: ComparisonReport.MapSummary, width: Double, height: Double) -> RegionLayout {
        let plain = RegionLayout(map, width: width, height: height, isNumbered: false, hasTitles: true)
        if plain.isComplete { return plain }
        let titled = RegionLayout(map, width: width, height: height, isNumbered: true, hasTitles: true)
        if titled.hasAllNames { return titled }
        return RegionLayout(map, width: width, height: height, isNumbered: true, hasTitles: false)
    }

    private init(_ map: ComparisonReport.MapSummary, width: Double, height: Double, isNumbered: Bool, hasTitles: Bool) {
        (self.width, self.height, self.isNumbered) = (width, height, isNumbered)
        places = located(map)
        spread()
        arcs = joined(map)
        let lines = arcs.map { arc in (0...50).map { arc.point(Double($0) / 50) } }
        for (index, place) in places.enumerated() { put(name(place, hasTitle: hasTitles), of: index, covering: lines) }
        hasAllNames = labels.count == places.count
        for (index, arc) in arcs.enumerated() {
            put(trip(arc), of: nil, covering: Array(lines[..<index] + lines[(index + 1)...]))
        }
        isComplete = hasAllNames && labels.count == places.count * (places.count + 1) / 2
    }

    /// Puts the words where they are free, if anywhere; nearer to their own region than to others. Those of a link cover no other line.
    private mutating func put(_ choices: [Label], of region: Int?, covering lines: [[Point]]) {
        let marks = places.enumerated().map { index, place in
            let reach = radius + (place.isPrimary ? 5 : 0) + (index == region ? 0 : 5)
            return Box(left: place.at.x - reach, top: place.at.y - reach, width: 2 * reach, height: 2 * reach)
        }
        var best: (label: Label, covered: Int)?
        for choice in choices {
            let box = choice.box
            guard box.left >= 0, box.top >= 0, box.right <= width, box.bottom <= height,
                !marks.contains(where: box.overlaps), !labels.contains(where: { box.overlaps($0.box) })
            else { continue }
            let covered = lines.reduce(0) { $0 + $1.count(where: box.contains) }
            if covered < best?.covered ?? (region == nil ? 1 : .max) { best = (choice, covered) }
        }
        if let best { labels.append(best.label) }
    }

    /// Below, above, beside and at the corners of its region.
    private func name(_ place: Place, hasTitle: Bool) -> [Label] {
        var lines = [Label.Line(text: place.region.id, size: 14, weight: 650)]
        if hasTitle, place.region.title != place.region.id { lines.append(.init(text: place.region.title, size: 12, className: "soft")) }
        let wide = (lines.map(\.width).max() ?? 0) + 4
        let tall = Self.lineHeight * Double(lines.count) + 2
        let gap = radius + (place.isPrimary ? 6 : 2)
        let (x, y) = (place.at.x, place.at.y)
        let middle = min(max(0, x - wide / 2), width - wide)
        return [
            (middle, y + gap, "middle"), (middle, y - gap - tall, "middle"), (x + gap, y - tall / 2, "start"),
            (x - gap - wide, y - tall / 2, "end"), (x - gap, y + gap, "start"), (x + gap - wide, y + gap, "end"),
            (x - gap, y - gap - tall, "start"), (x + gap - wide, y - gap - tall, "end"), (x + gap * 0.7, y + gap * 0.7, "start"),
            (x - gap * 0.7 - wide, y + gap * 0.7, "end"),
            (x + gap * 0.7, y - gap * 0.7 - tall, "start"), (x - gap * 0.7 - wide, y - gap * 0.7 - tall, "end"),
        ].map { Label(lines: lines, box: Box(left: $0, top: $1, width: wide, height: tall), anchor: $2) }
    }

    /// On its line, at the middle or as near to it as there is room.
    private func trip(_ arc: Arc) -> [Label] {
        let line = Label.Line(text: arc.words, size: 13)
        let (wide, tall) = (line.width + 4, Self.lineHeight)
        return [0.5, 0.44, 0.56, 0.38, 0.62, 0.32, 0.68, 0.26, 0.74, 0.2, 0.8].map {
            let point = arc.point($0)
            return Label(
                lines: [line], box: Box(left: point.x - wide / 2, top: point.y - tall / 2, width: wide, height: tall), anchor: "middle")
        }
    }

    /// Longitude and latitude, stretched to fill the box.
    private func located(_ map: ComparisonReport.MapSummary) -> [Place] {
        if map.regions.count > 1, map.regions.contains(where: { $0.latitude == 0 && $0.longitude == 0 }) { return ring(map) }
        let longitudes = map.regions.map(\.longitude)
        let latitudes = map.regions.map(\.latitude)
        func scaled(_ value: Double, _ values: [Double], _ low: Double, _ high: Double) -> Double {
            guard let least = values.min(), let most = values.max(), most > least else { return (low + high) / 2 }
            return low + (value - least) / (most - least) * (high - low)
        }
        return map.regionsByDistance.map {
            let x = scaled($0.longitude, longitudes, width * 0.07, width * 0.93)
            let y = scaled($0.latitude, latitudes, height - 50, height * 0.25)
            return Place(region: $0, at: Point(x: x, y: y), isPrimary: $0.id == map.primary)
        }
    }

    /// For a map without coordinates: an ellipse, clockwise from the left in order of distance from the primary region.
    private func ring(_ map: ComparisonReport.MapSummary) -> [Place] {
        map.regionsByDistance.enumerated().map { index, region in
            let angle = 2 * Double.pi * Double(index) / Double(map.regions.count)
            let (top, bottom) = (height * 0.25, height - 50)
            let x: Double = width * (0.5 - 0.4 * cos(angle))
            let y: Double = (top + bottom - (bottom - top) * sin(angle)) / 2
            return Place(region: region, at: Point(x: x, y: y), isPrimary: region.id == map.primary)
        }
    }

    /// Pushes neighbours apart, as far as their marks need.
    private mutating func spread() {
        let apart = 2 * radius + 3
        for _ in 0..<100 {
            var isDone = true
            for a in places.indices {
                for b in places.indices where b > a {
                    var (x, y) = (places[b].at.x - places[a].at.x, places[b].at.y - places[a].at.y)
                    if x == 0, y == 0 { (x, y) = (0.1, 0.1 * Double(b - a)) }
                    let distance = hypot(x, y)
                    guard distance < apart - 0.5 else { continue }
                    isDone = false
                    let push = (apart - distance) / distance / 2
                    places[a].at = inside(Point(x: places[a].at.x - x * push, y: places[a].at.y - y * push))
                    places[b].at = inside(Point(x: places[b].at.x + x * push, y: places[b].at.y + y * push))
                }
            }
            if isDone { return }
        }
    }

    private func inside(_ point: Point) -> Point {
        let edge = radius + 6
        return Point(x: min(max(edge, point.x), width - edge), y: min(max(edge, point.y), height - edge))
    }

    /// A crowded map shows only the links of the primary region.
    private func joined(_ map: ComparisonReport.MapSummary) -> [Arc] {
        var out: [Arc] = []
        for (index, a) in places.enumerated() {
            for b in places[(index + 1)...] where places.count <= 5 || a.isPrimary || b.isPrimary {
                guard let link = map.link(a.region.id, b.region.id) else { continue }
                let aside = link.measuredRttMs == nil || width < 500 ? "" : " (\(Figure.milliseconds(link.rttMs)))"
                let lift = hypot(b.at.x - a.at.x, b.at.y - a.at.y) * 0.22
                out.append(
                    Arc(
                        from: a.at, control: Point(x: (a.at.x + b.at.x) / 2, y: (a.at.y + b.at.y) / 2 - lift), to: b.at,
                        isPrimary: a.isPrimary || b.isPrimary, words: "\(Figure.milliseconds(link.measuredRttMs ?? link.rttMs)) ms\(aside)")
                )
            }
        }
        return out
    }
}
