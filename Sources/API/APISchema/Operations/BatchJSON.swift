package import FileAPI
internal import Primitives

// The JSON of `batch` and `read_files` (docs/reference/http-api.md#batches).

extension ChangeBatch {
    func writeFields(to writer: inout JSONWriter) {
        writer.field("id", identifier: id)
        writer.key("changes")
        writer.array { writer in
            for change in changes {
                writer.object {
                    change.action.writeFields(to: &$0)
                    if let time = change.time { $0.field("time_ns", time.nanoseconds) }
                }
            }
        }
    }

    init(json: JSON) throws(FileFailure) {
        let changes = try json.rows("changes") { row throws(FileFailure) in
            Change(try Action(json: row), time: try row.optionalTime("time_ns"))
        }
        self.init(id: try json.identifier("id"), changes: changes)
    }
}

extension ChangeBatch.Action {
    fileprivate func writeFields(to writer: inout JSONWriter) {
        switch self {
        case .make(let path, let object, let inode, let staysOpen):
            writer.field("op", "make")
            FileOperation.make(path: path, object).writeFields(to: &writer)
            writer.field("inode", inode.rawValue)
            writer.field("stays_open", staysOpen)
        case .fill(let inode, let length):
            writer.field("op", "fill")
            writer.field("inode", inode.rawValue)
            writer.field("length", length)
        case .put(let path, let length, let mode, let modified, let refuseExisting):
            writer.field("op", "put")
            writer.field("path", path)
            writer.field("length", length)
            writer.field("permissions", mode)
            if let modified { writer.field("mtime_ns", modified.nanoseconds) }
            writer.field("refuse_existing", refuseExisting)
        case .operation(let operation):
            writer.field("op", operation.word)
            operation.writeFields(to: &writer)
        }
    }

    fileprivate init(json: JSON) throws(FileFailure) {
        switch try json.string("op") {
        case "make":
            self = .make(
                try json.path("path"), try NewObject(json: json), inode: InodeID(try json.unsigned("inode")),
                staysOpen: try json.bool("stays_open"))
        case "fill": self = .fill(InodeID(try json.unsigned("inode")), length: try json.small("length"))
        case "put":
            self = .put(
                try json.path("path"), length: try json.small("length"), mode: try json.permissions(default: 0o644),
                modified: try json.optionalTime("mtime_ns"), refuseExisting: try json.bool("refuse_existing"))
        case "batch": throw JSON.invalid("op", "a batch cannot contain a batch")
        default: self = .operation(try FileOperation(json: json))
        }
    }
}

extension BatchResult {
    func writeFields(to writer: inout JSONWriter) {
        writer.field("applied", applied)
        if let failure { writer.field("failure", failure) }
        writer.field("handles", strings: handles.map { String($0.rawValue) })
        writer.field("has_room", hasRoom)
    }

    init(json: JSON) throws(FileFailure) {
        self.init(applied: try json.small("applied"), hasRoom: try json.bool("has_room"))
        if let found = json["failure"] {
            guard let failure = FileFailure(json: found) else { throw JSON.invalid("failure", "must be an error object") }
            self.failure = failure
        }
        for text in try json.strings("handles") {
            guard let number = UInt64(text) else { throw JSON.invalid("handles", "must be decimal strings") }
            handles.append(HandleID(number))
        }
    }
}

extension JSONWriter {
    /// The `files` of `read_files`.
    package mutating func field(files paths: [FilePath]) {
        key("files")
        array { writer in for path in paths { writer.object { $0.field("path", path) } } }
    }

    mutating func field(slices: [FileSlice?]) {
        key("slices")
        array { writer in
            for slice in slices {
                guard let slice else {
                    writer.null()
                    continue
                }
                writer.object {
                    $0.field("offset", slice.offset)
                    $0.field("length", slice.length)
                }
            }
        }
    }
}

extension JSON {
    func slices() throws(FileFailure) -> [FileSlice?] {
        try rows("slices") { row throws(FileFailure) -> FileSlice? in
            if case .null = row { return nil }
            return FileSlice(offset: try row.small("offset"), length: try row.small("length"))
        }
    }

    fileprivate func optionalTime(_ name: String) throws(FileFailure) -> WallTime? {
        self[name] == nil ? nil : WallTime(nanoseconds: try signed(name))
    }
}
