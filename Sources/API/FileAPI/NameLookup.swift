/// What `FileOperation.lookup` does with a file that has the name.
package enum Opening: Hashable, Sendable {
    case nothing
    /// It is open then, to read, or to read and write.
    case file(write: Bool)
    /// The same, and where nothing has the name a file is made by this user's rights, and is open for writing. The object's verifier is
    /// chosen by whoever carries that out.
    case making(NewObject, by: ActingUser, write: Bool)

    package var writes: Bool {
        switch self {
        case .nothing: false
        case .file(let write), .making(_, _, let write): write
        }
    }

    package var makes: Bool { if case .making = self { true } else { false } }
}

/// What has a name, and the directory that the name is in.
package struct FoundName: Hashable, Sendable {
    package var directory: FileAttributes
    /// Nil where nothing has the name.
    package var object: FileAttributes?
    /// Of a file that was to be opened.
    package var handle: HandleID?
    /// It was made by this; the directory is as it was after that.
    package var isNew: Bool
    package init(directory: FileAttributes, object: FileAttributes?, handle: HandleID? = nil, isNew: Bool = false) {
        self.directory = directory
        self.object = object
        self.handle = handle
        self.isNew = isNew
    }
}
