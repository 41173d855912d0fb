import Glibc
package import Primitives

/// How a file system is mounted.
package struct MountOptions: Sendable {
    package var kind: FilesystemKind
    /// Shown by `df` and in /proc/mounts, such as `volume/data`.
    package var source: String
    /// Where the mount is, and where the file system lives, in words: for what it tells of itself.
    package var region = ""
    package var home: String?
    package var readOnly = false
    /// Further options for libfuse, such as `noexec`.
    package var fuseOptions: [String] = []
    /// The mount moves between versions while programs use it.
    package var follows = false
    /// The mount shows one version of a volume for its whole life, so nothing that the kernel caches can become stale.
    package var isPinned = false
    /// Read-only volumes: the disk cache keeps whole files, and the kernel reads them directly.
    package var usesPassthrough = false
    /// The directory that is the mount's root.
    package var root = InodeID.root
    /// How long the kernel believes attributes and names (seconds). Missing names are asked for each time on a network
    /// file system, so that whoever waits for a file sees it at once.
    package var attributeSeconds: Double
    /// Volumes: the kernel keeps names and attributes until a reload instead, if the node reports reloads.
    package var cachesUntilReload = false
    /// Volumes: locks raise no warning and behave as on a local disk, and lock files of flufl.lock are allowed.
    package var localLocks = false
    /// Volumes: `flock` and `fcntl` locks fail with EOPNOTSUPP.
    package var refusesLocks = false
    /// Whether other users than the one who mounts may use it; needs root.
    package var allowsOthers = false
    /// Shows the objects of other groups as belonging to this one, which also gets the owner's permissions. An object that is stored with
    /// this group shows its own mode, so a chmod stores the group too.
    package var group: UInt32?
    /// Objects that the kernel may know before it is asked to let go of some. Of each the mount keeps some 600 bytes.
    var knownLimit = 250_000
    /// How long the removal of a name waits for a close that is under way. Where the home region is away that may take long, and the removal
    /// has a time of its own.
    var closingPatience = Duration.seconds(2)

    /// Bytes that the kernel reads ahead, and around a page fault. The mount cannot see whether they are used, so this is only twice
    /// Linux's default for a disk.
    package var kernelReadahead: Int { 256 << 10 }

    /// `group`, if the mount may give it to objects. That needs root.
    var storedGroup: UInt32? { allowsOthers ? group : nil }

    /// Whether each request waits for another region.
    var isFar: Bool { kind == .nfs && home != nil && home != region }

    package init(kind: FilesystemKind, source: String) {
        self.kind = kind
        self.source = source
        attributeSeconds = kind == .nfs ? 3 : 1
    }
}

/// Why a mount could not be made.
package struct MountFailure: Error, Sendable, CustomStringConvertible {
    package let description: String
    /// What to do, if the usual advice does not apply.
    package var hint: String?

    init(_ description: String, hint: String? = nil) { (self.description, self.hint) = (description, hint) }

    /// For the system call that has just failed.
    init(system action: @autoclosure () -> String) {
        let error = errno
        description = "\(action()): \(String(cString: strerror(error)))"
    }
}
