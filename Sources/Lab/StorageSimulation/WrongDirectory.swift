import Primitives
import Storage

/// A data directory that an operator starts by mistake in place of a node's own: an empty one, or an old copy.
struct WrongDirectory {
    let disk: SimulatedFileSystem
    /// The id of the data directory.
    let owner: UInt64

    /// Does what a node does whose metadata names none of the chunks: adopts the prefix's packs and collects them as garbage.
    /// Each part runs even if the one before it failed. Returns whether the store refused the prefix.
    func run(_ store: ChunkStore, prefix: String) -> Bool {
        guard let inventory = BucketInventory(store), let uploader = PackUploader(store) else { return false }
        let adoption = RunRecorder.failure { () throws(StorageError) in
            for orphan in try inventory.orphans(in: prefix, of: owner) { try inventory.adopt(orphan) }
        }
        _ = RunRecorder.failure { () throws(StorageError) in
            try store.delete(store.list(after: nil, limit: 100_000).map(\.id))
            _ = try store.compact(budget: .max)
        }
        _ = RunRecorder.failure { () throws(StorageError) in
            try uploader.sealActive()
            while try uploader.step() {}
        }
        if case .foreignPrefix = adoption { return true }
        return false
    }
}

extension SimulatedFileSystem {
    /// A disk with the files of these directories as programs see them now, like a snapshot of a running machine.
    /// Each directory must follow its parent.
    func copy(_ directories: [String], seed: UInt64) throws(StorageError) -> SimulatedFileSystem {
        let copy = SimulatedFileSystem(seed: seed)
        for directory in directories {
            try copy.makeDirectory(directory)
            for path in try names(directory).map({ directory + "/" + $0 }) {
                guard let bytes = content(path) else { continue }
                let file = try copy.open(path, .create)
                let failure = bytes.withUnsafeBytes { buffer in
                    RunRecorder.failure { () throws(StorageError) in try file.write([buffer], at: 0) }
                }
                if let failure { throw failure }
            }
        }
        return copy
    }
}
