import FileAPI
import Primitives

/// The directories above the file systems: `/NAME` is a network file system, `/volumes/NAME` the newest version of a volume,
/// `/volumes/NAME@12` its version 12, and `/volumes/NAME+rw` what clients of this server change in it. These two are not listed. Names of
/// file systems have neither `@` nor `+`. `/environments/ENVIRONMENT` has the same for each environment but `main`.
struct PseudoFilesystem: Sendable {
    let started: WallTime

    private static let volumes = "volumes"
    private static let environments = "environments"
    struct PseudoEntry {
        let name: String
        let handle: FileHandle
    }

    /// What is in one of these directories. A network file system that is called as one of them hides it.
    func entries(of directory: FileHandle, _ exports: [NFSExport]) -> [PseudoEntry] {
        if directory == .environments {
            return Set(exports.compactMap(\.environment)).sorted().map { PseudoEntry(name: $0, handle: .environment(Self.hash([$0]))) }
        }
        var entries = exports.filter { self.directory(of: $0) == directory }.map {
            PseudoEntry(name: $0.name, handle: .object($0.filesystem, .root))
        }
        func add(_ name: String, _ handle: FileHandle) {
            if !entries.contains(where: { $0.name == name }) { entries.append(PseudoEntry(name: name, handle: handle)) }
        }
        let volumes: FileHandle? =
            switch directory {
            case .exports: .volumes
            case .environment(let number): .volumesOf(number)
            default: nil
            }
        if let volumes, exports.contains(where: { self.directory(of: $0) == volumes }) { add(Self.volumes, volumes) }
        if directory == .exports, exports.contains(where: { $0.environment != nil }) { add(Self.environments, .environments) }
        return entries
    }

    private func directory(of export: NFSExport) -> FileHandle {
        let isVolume = export.filesystem.isVolume
        guard let environment = export.environment else { return isVolume ? .volumes : .exports }
        let number = Self.hash([environment])
        return isVolume ? .volumesOf(number) : .environment(number)
    }

    /// That in which the root of a file system is.
    func directory(of filesystem: ExportID, _ exports: [NFSExport]) -> FileHandle {
        exports.first { $0.filesystem.id == filesystem.id }.map { directory(of: $0) } ?? (filesystem.isVolume ? .volumes : .exports)
    }

    /// FNV-1a over names, of 62 bits.
    private static func hash(_ names: [String]) -> UInt64 {
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for name in names { for byte in name.utf8 + [0] { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 } }
        return hash >> 2
    }

    /// They only change when the exports do.
    func attributes(of directory: FileHandle, _ exports: [NFSExport]) -> FileAttributes {
        let entries = entries(of: directory, exports)
        let number: UInt64 =
            switch directory {
            case .volumes: 2
            case .environments: 3
            // The upper half, where no number of a file system's directory is (`mountPoint`).
            case .environment(let number): 1 << 63 | number << 1
            case .volumesOf(let number): 1 << 63 | number << 1 | 1
            default: InodeID.root.rawValue
            }
        var attributes = FileAttributes(
            inode: InodeID(number), type: .directory, mode: 0o555, links: UInt32(clamping: entries.count + 2),
            owner: 0, group: 0, size: UInt64(entries.count), accessed: started, modified: started, changed: started,
            changeID: Self.hash(entries.map(\.name)) >> 14)
        attributes.born = started
        return attributes
    }
}
