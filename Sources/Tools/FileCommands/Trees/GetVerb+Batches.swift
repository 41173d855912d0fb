import APIClient
import Console
import FileAPI
import Foundation
import NIOCore

extension GetVerb {
    /// Fetches the files of a tree, whose local directories exist. Small files share requests if the node supports that.
    func fetchFiles(of tree: RemoteTree, _ files: Files, _ progress: ProgressLine, _ notes: Notes) async throws {
        let usesBatches = tree.count > 1 ? try await files.client.acceptsBatches(files.session) : false
        try await withThrowingTaskGroup(of: TaskWindow.Weight.self) { group in
            var window = TaskWindow()
            var budget = BatchBudget()
            var batch: [Item] = []
            for directory in tree.directories {
                for entry in try await tree.entries(of: directory) {
                    let item = directory.item.child(entry)
                    guard usesBatches, item.attributes.type == .file, item.attributes.size <= ChangeBatch.fileLimit else {
                        try await window.start(.file, in: &group) { try await fetch(item, files, progress, notes) }
                        continue
                    }
                    if budget.startsRequest(item.address, size: item.attributes.size) {
                        try await window.start(.batch, in: &group) { [batch] in try await fetchTogether(batch, files, progress, notes) }
                        batch = []
                    }
                    batch.append(item)
                }
            }
            if !batch.isEmpty {
                try await window.start(.batch, in: &group) { [batch] in try await fetchTogether(batch, files, progress, notes) }
            }
            while try await group.next() != nil {}
        }
    }

    private func fetchTogether(_ items: [Item], _ files: Files, _ progress: ProgressLine, _ notes: Notes) async throws {
        let contents: [ByteBuffer?]
        do throws(FileFailure) {
            contents = try await files.client.contents(of: items.map(\.address), session: files.session)
        } catch {
            // One unreadable chunk fails the whole request. Single requests show which file it belongs to.
            guard error.code == .corrupt || error.code == .ioError else { throw error }
            contents = items.map { _ in nil }
        }
        let others: [Item] = try await onDiskThread {
            var others: [Item] = []
            var bytes = 0
            let name = Self.partName()
            for (item, content) in zip(items, contents) {
                // Another size means that the file has changed, and the listed time is outdated.
                guard let content, content.readableBytes == item.attributes.size else {
                    others.append(item)
                    continue
                }
                try store(content, as: item, partName: name, notes)
                bytes += content.readableBytes
            }
            progress.add(bytes)
            return others
        }
        try await PutVerb.concurrently(others) { try await fetch($0, files, progress, notes) }
    }

    /// A batched read returns no file with extended attributes, so there are none to set.
    private func store(_ content: ByteBuffer, as item: Item, partName: String, _ notes: Notes) throws {
        guard let directory = DirectoryAlias(item.local.parent) else { throw failure(item.local) }
        defer { directory.release() }
        let part = "\(directory.path)/\(partName)"
        defer { Interruption.end(part: part) }
        let file = Interruption.create(part: part)
        guard file >= 0 else { throw failure(item.local) }
        do {
            defer { close(file) }
            var writer = SparseWriter(file)
            guard content.withUnsafeReadableBytes({ writer.write($0) }), writer.finish() else { throw failure(item.local) }
            setAttributes(of: item, file, at: part, modified: item.attributes.modified, notes)
        } catch {
            unlink(part)
            throw error
        }
        try place(part, at: directory.entry(item.local.name), item)
    }
}
