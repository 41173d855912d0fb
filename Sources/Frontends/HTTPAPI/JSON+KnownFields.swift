internal import APISchema
internal import FileAPI

extension JSON {
    /// Refuses anything but an object whose fields are all among `known`. `null` counts as an empty object.
    ///
    /// `object` names this value in the error, such as `body` or `scopes[0]`.
    func requireKnownFields(_ known: [String], in object: String) throws(FileFailure) {
        if case .null = self { return }
        guard case .object(let members) = self else { throw JSON.invalid(object, "must be a JSON object") }
        guard let unknown = members.first(where: { !known.contains($0.name) }) else { return }
        // The limit bounds both the message and the cost of the comparison.
        let name = String(decoding: unknown.name.utf8.prefix(100), as: UTF8.self)
        let nearest = known.min { Self.editDistance(name, $0) < Self.editDistance(name, $1) }
        var hint = FileFailure.ReleasedText.seeSchema
        if let nearest { hint = "did you mean \"\(nearest)\"? The known fields are \(known.joined(separator: ", "))" }
        throw FileFailure(
            .invalid, operation: "decode", object: object, cause: "unknown field \"\(name)\"", hint: hint,
            reason: nearest == nil ? .malformedRequest : nil)
    }

    /// The number of bytes to insert or delete to turn one name into the other, ignoring case. Without substitutions, a name that
    /// only lacks a suffix is nearer than an unrelated short name.
    private static func editDistance(_ first: String, _ second: String) -> Int {
        let target = Array(second.lowercased().utf8)
        var previous = Array(0...target.count)
        for byte in first.lowercased().utf8 {
            var row = [previous[0] + 1]
            for column in target.indices {
                let edited: Int = Swift.min(previous[column + 1], row[column]) + 1
                row.append(byte == target[column] ? previous[column] : edited)
            }
            previous = row
        }
        return previous[target.count]
    }
}
