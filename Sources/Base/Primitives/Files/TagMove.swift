/// Who moved a tag.
package struct TagAuthor: Hashable, Sendable {
    package static let fieldBytes = 160

    /// The token that the node has authenticated.
    package let token: String
    /// What the caller calls itself, such as a user or a pod. Nobody has checked it.
    package let client: String

    /// Longer text is cut.
    package init(token: String = "", client: String = "") {
        func bounded(_ text: String) -> String {
            var scalars = String.UnicodeScalarView(text.unicodeScalars.prefix(Self.fieldBytes))
            while String(scalars).utf8.count > Self.fieldBytes { scalars.removeLast() }
            return String(scalars)
        }
        (self.token, self.client) = (bounded(token), bounded(client))
    }
}

extension TagAuthor: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(token)
        writer.write(client)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(token: try reader.string(limit: Self.fieldBytes), client: try reader.string(limit: Self.fieldBytes))
    }
}

/// One entry of a tag's history.
package struct TagMove: Hashable, Sendable {
    package let name: String
    /// Nil if the move created the tag.
    package let from: VersionID?
    /// Nil if it deleted the tag.
    package let to: VersionID?
    package let time: WallTime
    package let author: TagAuthor

    package init(name: String, from: VersionID?, to: VersionID?, time: WallTime, author: TagAuthor) {
        (self.name, self.from, self.to, self.time, self.author) = (name, from, to, time, author)
    }
}

extension TagMove: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(name)
        writer.write(from)
        writer.write(to)
        writer.write(time)
        writer.write(author)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            name: try reader.string(limit: VersionTag.nameBytes), from: try reader.optional(), to: try reader.optional(),
            time: try reader.value(), author: try reader.value())
    }
}
