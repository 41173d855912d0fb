import S3Protocol

/// The tags of an object, within S3's limits.
struct TagSet: Sendable {
    private(set) var tags: [(name: String, value: String)] = []

    init() {}

    private init(_ tags: [(name: String, value: String)]) throws {
        guard tags.count <= 10 else { throw S3Error(.badRequest, "An object may have at most 10 tags.") }
        guard Set(tags.map(\.name)).count == tags.count else { throw S3Error(.invalidTag, "Two tags have the same key.") }
        for (name, value) in tags {
            guard (1...128).contains(name.utf16.count), value.utf16.count <= 256, (name + value).utf8.allSatisfy({ $0 >= 32 }) else {
                throw S3Error(.invalidTag, "A tag's key has 1 to 128 characters and its value up to 256, without control characters.")
            }
        }
        self.tags = tags
    }

    /// From the header `x-amz-tagging`.
    init(_ request: S3Request) throws { try self.init(S3Request.parameters(in: request.amzHeaders["x-amz-tagging"] ?? "")) }

    init(_ document: XML) throws {
        let elements = document.all("TagSet").flatMap { $0.all("Tag") }
        guard document["TagSet"] != nil, elements.allSatisfy({ $0["Key"] != nil && $0["Value"] != nil }) else {
            throw S3Error(.malformedXML, "The body needs a TagSet, and each Tag a Key and a Value.")
        }
        try self.init(elements.map { (name: $0["Key"] ?? "", value: $0["Value"] ?? "") })
    }

    init(stored: [String]) throws {
        try self.init(stride(from: 1, to: stored.count, by: 2).map { (name: stored[$0 - 1], value: stored[$0]) })
    }

    /// Keys and values in turn.
    var stored: [String] { tags.flatMap { [$0.name, $0.value] } }

    var document: XML {
        XML("Tagging", [XML("TagSet", tags.map { XML("Tag", [XML("Key", text: $0.name), XML("Value", text: $0.value)]) })])
    }
}
