import Namespace
package import Primitives

/// What the log says of a clone's tree. The tree itself, the *image*, travels beside the log as pages.
package struct CloneImageName: Hashable, Sendable, XDRCodable {
    /// The length of a command that has only this.
    private static var commandBytes: Int { 68 }

    /// `GroupMachine.digest` of the image.
    let digest: Digest
    /// Identifies the request, as `CommitInfo.session` of the clone's first version does.
    let request: UInt64
    let files: UInt64

    package init(digest: Digest, request: UInt64, files: UInt64) {
        self.digest = digest
        self.request = request
        self.files = files
    }

    /// Nil unless the payload of a file system's entry installs an image. Cheap enough for every entry.
    init?(in payload: [UInt8]) {
        guard payload.count == Self.commandBytes, case .adoptImage(let name)? = (try? FilesCommand(xdr: payload))?.body else { return nil }
        self = name
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(digest)
        writer.write(request)
        writer.write(files)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(digest: try reader.value(), request: try reader.uint64(), files: try reader.uint64())
    }
}

/// The images of one replica. There is more than one only if a clone was attempted again.
struct CloneImages {
    enum Storage: Equatable {
        case saving(WaitToken)
        case failed(String, at: Instant)
        case durable
    }

    struct Image {
        let digest: Digest
        let machine: GroupMachine
        var storage: Storage
    }

    private static let requestLimit = 16

    private var images: [Image] = []
    /// The last request for each image, oldest first. The log may also name an image that no node has, in an entry that will be rejected.
    /// Requests for that one must not delay those for the image that is needed.
    private var requests: [(digest: Digest, at: Instant)] = []
    /// An index at or after the entry that has installed an image.
    private var installedBy: UInt64?

    var isEmpty: Bool { images.isEmpty }
    var all: [GroupMachine] { images.map(\.machine) }
    var durable: [GroupMachine] { images.isEmpty ? [] : images.filter { $0.storage == .durable }.map(\.machine) }
    subscript(digest: Digest) -> Image? { images.first { $0.digest == digest } }

    mutating func restore(_ machine: GroupMachine) { images.append(Image(digest: machine.digest, machine: machine, storage: .durable)) }
    func lastRequest(for digest: Digest) -> Instant? { requests.first { $0.digest == digest }?.at }

    mutating func noteRequest(for digest: Digest, now: Instant) {
        requests = requests.filter { $0.digest != digest }.suffix(Self.requestLimit - 1) + [(digest: digest, at: now)]
    }

    mutating func beginSaving(_ machine: GroupMachine, token: WaitToken) {
        let digest = machine.digest
        images.removeAll { $0.digest == digest }
        images.append(Image(digest: digest, machine: machine, storage: .saving(token)))
    }

    /// The token of a removed predecessor of this replica matches nothing.
    mutating func endSaving(_ token: WaitToken, as storage: Storage) {
        for index in images.indices where images[index].storage == .saving(token) { images[index].storage = storage }
    }

    /// Call once the replica has its tree. Followers may request an image for as long as its entry is in the log, which begins at
    /// `firstIndex`. Returns the images that it has dropped.
    mutating func drop(applied: UInt64, firstIndex: UInt64) -> [Image] {
        let index = installedBy ?? applied
        installedBy = index
        return firstIndex > index ? exchange(&images, with: []) : []
    }
}
