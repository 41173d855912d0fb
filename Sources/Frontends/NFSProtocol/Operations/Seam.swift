package import FileAPI
package import Primitives

/// For whom the seam is asked: one session of it each. By whose rights something is changed, and whose is what is made, the change says.
package struct SeamUser: Hashable, Comparable, Sendable {
    package let filesystem: ExportID
    package let user: UInt32
    package let group: UInt32
    package init(filesystem: ExportID, user: UInt32, group: UInt32) {
        self.filesystem = filesystem
        self.user = user
        self.group = group
    }
    package static func < (a: Self, b: Self) -> Bool { (a.filesystem, a.user, a.group) < (b.filesystem, b.user, b.group) }
}

/// What the machine asks of the cluster.
package enum SeamCall: Hashable, Sendable {
    case file(SeamUser, FileOperation, payload: ArraySlice<UInt8>)
    /// The file systems that are served, in order of name; of volumes the newest version.
    case exports
}

package enum SeamAnswer: Sendable {
    /// `data`: the bytes of a read.
    case value(FileValue, data: any OpaqueBytes = [UInt8]())
    case exports([NFSExport])
    case failed(FileFailure)
}

/// A file system as it is served: a volume as it is now, as it was at one of its versions, or as the clients of this server change it.
package struct ExportID: Hashable, Comparable, Sendable {
    package let id: FilesystemID
    /// Of a volume; nil for the newest.
    package let version: VersionID?
    /// Of a volume: what clients change here, seen by all of them at once, and by others once it is published.
    package let isWorkingCopy: Bool
    package init(_ id: FilesystemID, version: VersionID? = nil, isWorkingCopy: Bool = false) {
        self.id = id
        self.version = version
        self.isWorkingCopy = isWorkingCopy
    }

    package var isReadOnly: Bool { isVolume && !isWorkingCopy }
    /// There are no locks that hold between hosts, and nothing that a client could lose to another one.
    package var isVolume: Bool { id.kind == .volume }
    /// It goes on to its next version by itself.
    package var follows: Bool { isReadOnly && version == nil }
    /// The server's own session: reads, open files and locks. A change names its caller; there is no session for each user, because a
    /// client can claim any number of them.
    var rootUser: SeamUser { SeamUser(filesystem: self, user: 0, group: 0) }
    var nobodyUser: SeamUser { SeamUser(filesystem: self, user: RPCCredential.nobody, group: RPCCredential.nobody) }
    /// Two numbers that no other export has.
    var numbers: (UInt64, UInt64) {
        if isWorkingCopy { return (id.high, id.low ^ SeededGenerator.mix(.max)) }
        return (id.high, version.map { id.low ^ SeededGenerator.mix($0.rawValue &+ 1) } ?? id.low)
    }

    /// By fewer words than it has: every request looks several up.
    package func hash(into hasher: inout Hasher) {
        hasher.combine(id.high)
        hasher.combine(numbers.1)
    }

    package static func < (a: Self, b: Self) -> Bool {
        (a.id, a.version?.rawValue ?? .max, a.isWorkingCopy ? 1 : 0) < (b.id, b.version?.rawValue ?? .max, b.isWorkingCopy ? 1 : 0)
    }
}

/// A file system that is served, by its name under the root, or of a volume under the directory of the volumes.
package struct NFSExport: Hashable, Sendable {
    package let name: String
    /// The directory of its environment; nil for `main`, whose file systems are at the top.
    package let environment: String?
    package let filesystem: ExportID
    package init(name: String, environment: String? = nil, filesystem: ExportID) {
        self.name = name
        self.environment = environment
        self.filesystem = filesystem
    }
}

/// An open file of the seam.
struct SeamHandle: Hashable, Sendable {
    let user: SeamUser
    let handle: HandleID
    /// Set-id bits stay with what is written through it.
    var isRoots: Bool { user.user == 0 }
}

/// What the machine is told.
package enum NFSEvent: Sendable {
    /// A client connected from this source address and port.
    case connected(ConnectionID, address: String, port: Int = 0)
    /// One RPC message, without its record marks.
    case record(ConnectionID, [UInt8])
    case disconnected(ConnectionID)
    case answered(CallID, SeamAnswer)
    /// About every second: leases.
    case tick
}

/// What the machine wants done.
package enum NFSEffect: Sendable {
    /// One RPC message in parts, without its record mark.
    case reply(ConnectionID, [any OpaqueBytes])
    /// A call to the client, answered by a record or not at all.
    case callBack(ConnectionID, [UInt8])
    /// A connection to a client of 4.0, for such calls. Answered by `connected` or `disconnected` within `NFSState.callPatience`.
    case dial(ConnectionID, host: String, port: Int)
    /// The reply goes out in the clear; what comes and goes after it is inside TLS.
    case beginTLS(ConnectionID, [UInt8])
    case close(ConnectionID, why: String)
    /// Is answered once, by `NFSEvent.answered`.
    case call(CallID, SeamCall)
    /// Nobody uses the session of the seam any more.
    case endSession(SeamUser)
}
