import APISchema

/// The small files that describe a directory, such as `atoll.json`: one JSON object of unsigned integers and strings.
enum MetadataFile {
    /// Nil if the bytes are not such an object.
    static func parse(_ bytes: [UInt8]) -> JSON? {
        guard let json = try? JSONParser.parse(bytes), case .object(let members) = json,
            members.allSatisfy({ $0.value.text != nil || $0.value.uint64 != nil })
        else { return nil }
        return json
    }

    /// Writes one member per line, because operators read these files.
    static func bytes(_ members: [(name: String, value: JSON)]) -> [UInt8] {
        let lines = members.map { name, value in "  \"\(name)\": " + JSONWriter.text { $0.value(value) } }
        return Array(("{\n" + lines.joined(separator: ",\n") + "\n}\n").utf8)
    }
}
