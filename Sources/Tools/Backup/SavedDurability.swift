/// A volume's durability, as creation takes it.
struct SavedDurability: Sendable {
    var word: String
    var lagSeconds: Double?
    var lagBytes: UInt64?
}

extension SavedDurability {
    /// Parses the only form in which the API reports it, such as `majority: …` or `bounded: 500 ms, 4096 bytes: …`.
    init?(statement: String) {
        let parts = statement.split(separator: ":")
        guard let first = parts.first, ["region", "majority", "all", "bounded"].contains(first) else { return nil }
        self.init(word: String(first))
        guard word == "bounded", parts.count > 1 else { return }
        for bound in parts[1].split(separator: ",") {
            let words = bound.split(separator: " ")
            guard words.count == 2, let number = UInt64(words[0]) else { continue }
            if words[1] == "ms" { lagSeconds = Double(number) / 1_000 } else { lagBytes = number }
        }
    }
}
