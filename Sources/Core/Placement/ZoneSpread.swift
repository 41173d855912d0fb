extension Array {
    /// Reorders by zone: the first element of each zone, then the second of each, and so on. Every prefix is then spread as evenly as
    /// possible. Within a round the order stays. Nil is a zone of its own.
    func spread(over zone: (Element) -> String?) -> [Element] {
        let zones = map(zone)
        let rounds = indices.map { index in zones[index] == nil ? 0 : zones[..<index].count { $0 == zones[index] } }
        return indices.sorted { (rounds[$0], $0) < (rounds[$1], $1) }.map { self[$0] }
    }
}
