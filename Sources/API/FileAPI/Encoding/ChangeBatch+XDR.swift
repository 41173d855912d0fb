package import Primitives

// Batches on the operations connection (docs/formats/wire.md#operations-connection).

extension ChangeBatch: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(changes)
    }

    /// The frame's size bounds the count, so that `refusal` can report a batch with too many changes.
    package init(from reader: inout XDRReader) throws(XDRError) { self.init(id: try reader.uint64(), changes: try reader.array()) }
}

extension ChangeBatch.Change: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(action)
        writer.write(time)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(try reader.value(), time: try reader.optional()) }
}

extension ChangeBatch.Action: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        func begin(_ tag: UInt32, _ path: FilePath) {
            writer.write(tag)
            writer.write(based: path)
        }
        switch self {
        case .make(let path, let object, let inode, let staysOpen):
            begin(1, path)
            writer.write(object)
            writer.write(inode)
            writer.write(staysOpen)
        case .fill(let inode, let length):
            writer.write(UInt32(2))
            writer.write(inode)
            writer.write(length)
        case .put(let path, let length, let mode, let modified, let refuseExisting):
            begin(3, path)
            writer.write(length)
            writer.write(mode)
            writer.write(modified)
            writer.write(refuseExisting)
        case .operation(.makeDirectory(let path, let mode, let parents)):
            begin(4, path)
            writer.write(mode)
            writer.write(parents)
        case .operation(.remove(let path, let recursive)):
            begin(5, path)
            writer.write(recursive)
        case .operation(.rename(let from, let to, let noReplace)):
            begin(6, from)
            writer.write(based: to)
            writer.write(noReplace)
        case .operation(.link(let existing, let new)):
            begin(7, existing)
            writer.write(based: new)
        case .operation(.symlink(let target, let path)):
            begin(8, path)
            writer.write(opaque: target)
        case .operation(.setAttributes(let path, let changes)):
            begin(9, path)
            writer.write(changes)
            writer.write(changes.followsLinks)
        case .operation(.setXattr(let path, let name, let value, let rule)):
            begin(10, path)
            writer.write(opaque: name)
            writer.write(opaque: value)
            writer.write(rule.rawValue)
        case .operation(.mount(.keepingOrphan(let change))):
            writer.write(UInt32(11))
            writer.write(Self.operation(change))
        case .operation(.mount(.dropOrphan(let inode))):
            writer.write(UInt32(12))
            writer.write(inode)
        case .operation(let other): preconditionFailure("a batch with \(other.name) has no XDR form")
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .make(try reader.basedPath(), try reader.value(), inode: try reader.value(), staysOpen: try reader.bool())
        case 2: self = .fill(try reader.value(), length: try reader.uint32())
        case 3:
            self = .put(
                try reader.basedPath(), length: try reader.uint32(), mode: try reader.uint32(), modified: try reader.optional(),
                refuseExisting: try reader.bool())
        case 4: self = .operation(.makeDirectory(path: try reader.basedPath(), mode: try reader.uint32(), parents: try reader.bool()))
        case 5: self = .operation(.remove(path: try reader.basedPath(), recursive: try reader.bool()))
        case 6: self = .operation(.rename(from: try reader.basedPath(), to: try reader.basedPath(), noReplace: try reader.bool()))
        case 11:
            let change: FileOperation
            switch try reader.uint32() {
            case 5: change = .remove(path: try reader.basedPath(), recursive: try reader.bool())
            case 6: change = .rename(from: try reader.basedPath(), to: try reader.basedPath(), noReplace: try reader.bool())
            case let other: throw .badValue(what: "change that leaves an orphan", value: UInt64(other))
            }
            self = .operation(.mount(.keepingOrphan(change)))
        case 12: self = .operation(.mount(.dropOrphan(try reader.value())))
        case 7: self = .operation(.link(existing: try reader.basedPath(), new: try reader.basedPath()))
        case 8:
            let path = try reader.basedPath()
            self = .operation(.symlink(target: try reader.name(limit: .max), path: path))
        case 9:
            let path = try reader.basedPath()
            var changes: AttributeChanges = try reader.value()
            changes.followsLinks = try reader.bool()
            self = .operation(.setAttributes(path: path, changes: changes))
        case 10:
            self = .operation(
                .setXattr(
                    path: try reader.basedPath(), name: try reader.name(limit: .max), value: try reader.name(limit: .max),
                    rule: try reader.xattrRule()))
        case let other: throw .badValue(what: "kind of change", value: UInt64(other))
        }
    }
}

extension BatchResult: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(applied)
        writer.write(failure)
        writer.write(UInt32(handles.count))
        for handle in handles { writer.write(handle.rawValue) }
        writer.write(hasRoom)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(applied: try reader.uint32())
        if try reader.bool() { failure = try reader.failureOfAnyVersion() }
        for _ in 0..<(try reader.count(limit: ChangeBatch.changeLimit)) { handles.append(HandleID(try reader.uint64())) }
        hasRoom = try reader.bool()
    }
}

extension FileSlice: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(offset)
        writer.write(length)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(offset: try reader.uint32(), length: try reader.uint32()) }
}
