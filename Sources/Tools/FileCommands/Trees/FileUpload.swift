import APIClient
import APISchema
import Console
import FileAPI
import FileService
import Foundation
import Primitives

/// Uploads one file, symbolic link or stream in requests of its own.
struct FileUpload: Sendable {
    let files: Files
    let force: Bool
    let progress: ProgressLine
    let losses: AccessLosses

    private static let attempts = 5
    private var operation: String { files.names.operation }

    /// Returns the bytes of content that it stored, or nil if the item has vanished or changed type.
    func put(_ item: PutVerb.Item) async throws -> UInt64? {
        if item.status.isLink { return try await putLink(item) ? 0 : nil }
        if item.status.isStream {
            guard let reader = LocalReader(pipe: item.local, operation) else { throw LocalFiles.failure(operation, item.local) }
            return try await StreamUpload(reader, files, progress).put(at: item.remote, mode: item.status.permissions, force: force)
        }
        guard let bytes = try await putContent(item) else { return nil }
        for (name, value) in LocalAttributes.extended(item.local) {
            try await files.perform(.setXattr(path: item.remote, name: name, value: value))
        }
        return bytes
    }

    private func putLink(_ item: PutVerb.Item) async throws -> Bool {
        guard let target = try item.linkTarget(operation) else { return false }
        if force, try await files.find(item.remote, followLinks: false) != nil {
            try await files.perform(.remove(path: item.remote, recursive: false))
        }
        try await files.perform(.symlink(target: target, path: item.remote))
        var changes = AttributeChanges(modified: item.status.modified)
        changes.followsLinks = false
        try await files.perform(.setAttributes(path: item.remote, changes: changes))
        return true
    }

    /// Stores the file up to the size that it had when it was opened. Starts again if it shrinks, if a new leader lacks its beginning, and
    /// once if it was rewritten meanwhile.
    private func putContent(_ item: PutVerb.Item) async throws -> UInt64? {
        var attempt = 0
        var isStored = false
        while let content = try LocalContent(item, operation) {
            attempt += 1
            let file = LocalReader(content, name: item.local, operation)
            let status = content.status
            let mode: UInt32 = losses.mode(of: FileAccess(status, at: item.local), for: item.copy, item.local)
            var options = PutOptions(force: force || isStored, permissions: mode, modified: status.modified, session: files.session)
            options.isSparse = file.extents != nil
            var bytes: UInt64?
            do throws(FileFailure) {
                let source = file.buffers(progress)
                bytes = try await files.client.put(files.filesystem, item.remote, source, length: file.length, options: options).bytes
            } catch {
                guard error.has(.writesLost) || file.wasTruncated else { throw error }
                if attempt >= Self.attempts { if file.wasTruncated { throw file.truncation } else { throw error } }
            }
            if let bytes {
                guard try await wasRewritten(item, content) else { return bytes }
                guard !isStored else {
                    Terminal.error("warning: \(Terminal.escaped(item.local)) keeps changing; its stored copy may mix old and new content")
                    return bytes
                }
                isStored = true
            }
            file.withdraw(from: progress)
        }
        return nil
    }

    /// Whether the part of the file that was stored has changed since it was opened. An append does not count.
    private func wasRewritten(_ item: PutVerb.Item, _ content: LocalContent) async throws -> Bool {
        guard FileStatus(descriptor: content.descriptor)?.modified != content.status.modified else { return false }
        var opened = item
        opened.status = content.status
        return try await !files.holdsContent(opened)
    }
}
