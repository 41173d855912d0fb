internal import CYaml
package import Workloads

/// Bounds the nesting and the alias expansion of YAML text. It reads libyaml's events and builds no tree: Yams recurses into nested
/// nodes and hashes expanded keys, so checking its result would be too late.
package enum YAMLLimits {
    package static let depthMax = 16
    /// Values that all aliases of a file may add together.
    package static let expansionMax = 1_000_000
    /// A long scalar counts as one more value for each this many bytes.
    private static let bytesPerValue = 256

    /// The size of a node with its aliases expanded.
    private struct Extent {
        var values = 1
        var depth = 0
        var anchor: String?
    }

    /// Stops without an error at invalid YAML, which the parser that runs next reports.
    package static func check(_ text: String, name: String) throws(SettingsError) {
        let failure = Array(text.utf8).withUnsafeBufferPointer { bytes -> SettingsError? in
            guard let start = bytes.baseAddress else { return nil }
            // libyaml keeps a pointer to the parser, so its address must not change.
            let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
            defer { parser.deallocate() }
            guard yaml_parser_initialize(parser) == 1 else { return nil }
            defer { yaml_parser_delete(parser) }
            yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
            yaml_parser_set_input_string(parser, start, bytes.count)
            return firstExcess(parser, name: name)
        }
        if let failure { throw failure }
    }

    private static func firstExcess(_ parser: UnsafeMutablePointer<yaml_parser_t>, name: String) -> SettingsError? {
        var open: [Extent] = []
        var anchors: [String: Extent] = [:]  // looked up only
        var expansion = 0
        var event = yaml_event_t()
        while yaml_parser_parse(parser, &event) == 1 {
            defer { yaml_event_delete(&event) }
            let line = Int(event.start_mark.line) + 1
            var node: Extent
            switch event.type {
            case YAML_SEQUENCE_START_EVENT, YAML_MAPPING_START_EVENT:
                guard open.count <= depthMax else { return tooDeep(name, line: line) }
                let anchor = event.type == YAML_MAPPING_START_EVENT ? event.data.mapping_start.anchor : event.data.sequence_start.anchor
                open.append(Extent(anchor: string(anchor)))
                continue
            case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT:
                node = open.removeLast()
            case YAML_SCALAR_EVENT:
                node = Extent(values: 1 + event.data.scalar.length / bytesPerValue, anchor: string(event.data.scalar.anchor))
            case YAML_ALIAS_EVENT:
                guard let anchor = string(event.data.alias.anchor), let target = anchors[anchor] else { return nil }
                node = target
                node.anchor = nil
                expansion += node.values
                guard expansion <= expansionMax else {
                    return SettingsError(
                        file: name, line: line, key: "", reason: "aliases expand to more than \(expansionMax) values",
                        hint: "use fewer nested aliases")
                }
            case YAML_STREAM_END_EVENT: return nil
            default: continue
            }
            guard open.count + node.depth <= depthMax else { return tooDeep(name, line: line) }
            if let anchor = node.anchor { anchors[anchor] = node }
            if let parent = open.indices.last {
                open[parent].values += node.values
                open[parent].depth = max(open[parent].depth, node.depth + 1)
            }
        }
        // The scanner reads ahead, and can reach its own nesting limit before the first event.
        return Int(parser.pointee.flow_level) > depthMax ? tooDeep(name, line: Int(parser.pointee.mark.line) + 1) : nil
    }

    private static func tooDeep(_ name: String, line: Int) -> SettingsError {
        SettingsError(file: name, line: line, key: "", reason: "nested more than \(depthMax) levels deep")
    }

    private static func string(_ text: UnsafeMutablePointer<UInt8>?) -> String? { text.map { String(cString: $0) } }
}
