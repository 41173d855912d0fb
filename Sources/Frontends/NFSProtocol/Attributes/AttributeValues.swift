import FileAPI
import Primitives

/// What is told of an object.
struct AttributeValues {
    var handle: FileHandle
    var attributes: FileAttributes
    /// Where it is a file system's root: the number of the directory below it.
    var mountedOn: UInt64?
    var statistics: FilesystemStatistics?
    /// Where there is more than the mode says.
    var lists: AccessLists?
    /// What was written here and is not yet in the file: how many writes since the last one that is.
    var pendingWrites: UInt64 = 0
    var minor: UInt32
    var limits: NFSLimits

    private var space: FilesystemStatistics { statistics ?? FilesystemStatistics(files: 0, directories: 0, bytes: 0) }
    static let files: UInt64 = 1 << 32

    /// The change attribute: the file's own, and below it what is not in the file yet, so that each write shows and the file's
    /// next change is greater than all of them.
    var change: UInt64 { attributes.changeID << 16 | min(pendingWrites, 0xffff) }

    /// fattr4 of those of `wanted` that are served.
    func encode(_ wanted: AttributeSet, to writer: inout XDRWriter) {
        var told = wanted.intersection(.supported(minor: minor)).subtracting(.setOnly)
        if attributes.born == nil { told.remove(.born) }
        told.encode(to: &writer)
        var values = XDRWriter(reserving: 256)
        for attribute in told.attributes { encode(attribute, to: &values) }
        writer.write(opaque: values.bytes)
    }

    private func encode(_ attribute: Attribute, to writer: inout XDRWriter) {
        switch attribute {
        case .supported: AttributeSet.supported(minor: minor).encode(to: &writer)
        case .type: writer.write(attributes.type.number)
        // FH4_PERSISTENT.
        case .handleExpiry: writer.write(UInt32(0))
        case .change: writer.write(change)
        case .size: writer.write(attributes.size)
        case .linkSupport, .symlinkSupport, .uniqueHandles, .canSetTime, .casePreserving, .chownRestricted, .homogeneous, .noTruncation,
            .extendedAttributes:
            writer.write(true)
        case .namedAttributes, .caseInsensitive: writer.write(false)
        case .filesystem:
            switch handle {
            case .object(let filesystem, _):
                writer.write(filesystem.numbers.0)
                writer.write(filesystem.numbers.1)
            default: writer.write(fixed: [UInt8](repeating: 0, count: 16))
            }
        case .leaseTime: writer.write(limits.leaseSeconds)
        case .readError: writer.write(NFSStatus.ok.rawValue)
        case .acl:
            let lists = lists ?? AccessLists(access: AccessControlList(mode: attributes.mode), inherited: nil)
            let entries = lists.entries(isDirectory: attributes.type == .directory)
            writer.write(UInt32(entries.count))
            for entry in entries { entry.encode(to: &writer) }
        // ACL4_SUPPORT_ALLOW_ACL, ACL4_SUPPORT_DENY_ACL.
        case .aclSupport: writer.write(UInt32(1 | 2))
        case .handle: writer.write(opaque: handle.bytes)
        case .fileID: writer.write(attributes.inode.rawValue)
        case .mountedOnFileID: writer.write(mountedOn ?? attributes.inode.rawValue)
        case .filesAvailable, .filesFree: writer.write(Self.files - min(Self.files, objects))
        case .filesTotal: writer.write(max(Self.files, objects))
        case .maximumFileSize: writer.write(UInt64(Int64.max))
        case .maximumLinks: writer.write(UInt32(65_000))
        case .maximumName: writer.write(UInt32(255))
        case .maximumRead, .maximumWrite: writer.write(UInt64(limits.transferBytes))
        case .mode: writer.write(attributes.mode & 0o7777)
        case .links: writer.write(attributes.links)
        // Numbers as text (RFC 8881 §5.9), which clients take where AUTH_SYS carries numbers anyway.
        case .owner: writer.write("\(attributes.owner)")
        case .ownerGroup: writer.write("\(attributes.group)")
        case .rawDevice:
            writer.write(UInt32(truncatingIfNeeded: attributes.device >> 32))
            writer.write(UInt32(truncatingIfNeeded: attributes.device))
        // The quota is the file system's, and all that use it share it.
        case .spaceAvailable, .spaceFree, .quotaAvailable, .quotaAvailableSoft: writer.write(space.available)
        case .quotaUsed: writer.write(space.bytes)
        case .spaceTotal: writer.write(space.capacity)
        case .spaceUsed: writer.write(attributes.allocated)
        case .accessed: writer.write(time: attributes.accessed)
        case .born: writer.write(time: attributes.born ?? attributes.changed)
        case .timeDelta:
            writer.write(Int64(0))
            writer.write(UInt32(1))
        case .changed: writer.write(time: attributes.changed)
        case .modified: writer.write(time: attributes.modified)
        // Ranges of any bytes.
        case .cloneBlockSize: writer.write(UInt32(1))
        case .exclusiveCreate: AttributeSet.exclusive.intersection(.supported(minor: minor)).encode(to: &writer)
        case .setAccessed, .setModified, .modeAndUmask: preconditionFailure("an attribute that can only be set was told")
        }
    }

    private var objects: UInt64 { space.files + space.directories }
}

extension FileType {
    /// nfs_ftype4.
    var number: UInt32 {
        switch self {
        case .file: 1
        case .directory: 2
        case .blockDevice: 3
        case .characterDevice: 4
        case .symlink: 5
        case .socket: 6
        case .fifo: 7
        }
    }
}

extension XDRWriter {
    /// nfstime4.
    mutating func write(time: WallTime) {
        let seconds = time.seconds
        write(seconds)
        // Seconds are rounded down: the first ones that there are lie before the first nanosecond, and their product beyond the range.
        write(UInt32(time.nanoseconds &- seconds &* 1_000_000_000))
    }
}
