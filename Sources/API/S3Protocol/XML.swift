internal import CExpat

/// An element of an S3 document. The parser ignores attributes.
package struct XML: Hashable, Sendable {
    package let name: String
    package var text = ""
    package var children: [XML] = []
    /// Written as it is after the name, so it must be a constant.
    package var attributes = ""

    /// Nil children are omitted.
    package init(_ name: String, _ children: [XML?]) {
        self.name = name
        self.children = children.compactMap { $0 }
    }

    package init(_ name: String, text: some CustomStringConvertible) {
        self.name = name
        self.text = text.description
    }

    /// The text of the first child with this name.
    package subscript(name: String) -> String? { children.first { $0.name == name }?.text }
    package func all(_ name: String) -> [XML] { children.filter { $0.name == name } }

    /// As in S3, every document except an error declares the namespace.
    package var document: [UInt8] {
        var out = Array("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".utf8)
        write(to: &out, namespace: name == "Error" ? "" : " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"")
        return out
    }

    private func write(to out: inout [UInt8], namespace: String = "") {
        out += "<\(name)\(namespace)\(attributes)>".utf8
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "<"): out += "&lt;".utf8
            case UInt8(ascii: ">"): out += "&gt;".utf8
            case UInt8(ascii: "&"): out += "&amp;".utf8
            case ..<32: out += "&#\(byte);".utf8
            default: out.append(byte)
            }
        }
        for child in children { child.write(to: &out) }
        out += "</\(name)>".utf8
    }

    /// Nil if the document is malformed, has a document type, or is nested too deeply or has too many elements.
    package init?(parsing bytes: [UInt8]) {
        guard let count = Int32(exactly: bytes.count), let parser = XML_ParserCreate(nil) else { return nil }
        defer { XML_ParserFree(parser) }
        let builder = Builder(parser)
        XML_SetUserData(parser, Unmanaged.passUnretained(builder).toOpaque())
        XML_SetStartDoctypeDeclHandler(parser) { data, _, _, _, _ in Builder.at(data).refuse() }
        XML_SetStartElementHandler(parser) { data, name, _ in Builder.at(data).start(String(cString: name!)) }
        XML_SetEndElementHandler(parser) { data, _ in Builder.at(data).end() }
        XML_SetCharacterDataHandler(parser) { data, text, count in
            Builder.at(data).append(String(decoding: UnsafeRawBufferPointer(start: text, count: Int(count)), as: UTF8.self))
        }
        let status = bytes.withUnsafeBytes { XML_Parse(parser, $0.baseAddress?.assumingMemoryBound(to: CChar.self), count, 1) }
        guard let root = builder.open[0].children.first, status == XML_STATUS_OK else { return nil }
        self = root
    }
}

private final class Builder {
    private static let depthLimit = 16
    private static let elementLimit = 100_000

    private let parser: OpaquePointer
    private var elements = 0
    private(set) var open = [XML("", [])]

    init(_ parser: OpaquePointer) { self.parser = parser }

    static func at(_ data: UnsafeMutableRawPointer?) -> Builder { Unmanaged<Builder>.fromOpaque(data!).takeUnretainedValue() }

    func refuse() { _ = XML_StopParser(parser, 0) }

    func start(_ name: String) {
        elements += 1
        open.append(XML(name.split(separator: ":").last.map(String.init) ?? name, []))
        if open.count > Self.depthLimit || elements > Self.elementLimit { refuse() }
    }

    func append(_ text: String) { open[open.count - 1].text += text }

    func end() {
        let element = open.removeLast()
        open[open.count - 1].children.append(element)
    }
}
