import APIClient
import Console
import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives

/// Comparisons of one local object with a stored one of the same type and size. Times play no part in them.
extension Files {
    /// Whether the link's target, or the file's content and `user.*` attributes, are already stored.
    func holds(_ item: PutVerb.Item) async throws -> Bool {
        if item.status.isLink { return try await readLink(item.remote) == item.linkTarget(names.operation) }
        let local = LocalAttributes.extended(item.local)
        guard try await userAttributeNames(item.remote).count == local.count, try await absent(local, at: item.remote).isEmpty else {
            return false
        }
        return try await holdsContent(item)
    }

    func userAttributeNames(_ path: FilePath) async throws -> [[UInt8]] {
        try await xattrNames(of: path).filter { $0.starts(with: "user.".utf8) }
    }

    /// The item with its stored ACL, if it has one.
    func withACL(_ item: GetVerb.Item) async throws -> GetVerb.Item {
        guard item.attributes.hasACL else { return item }
        var result: GetVerb.Item = item
        do throws(FileFailure) {
            let value = try await xattr(AccessControlList.accessName, of: item.address)
            result.acl = try? AccessControlList(xattr: value)
        } catch {
            guard error.code == .noData else { throw error }
        }
        return result
    }

    /// The extended attributes that the stored object lacks, or has with another value.
    func absent(_ attributes: [LocalAttributes.Extended], at path: FilePath) async throws -> [LocalAttributes.Extended] {
        var absent: [LocalAttributes.Extended] = []
        for attribute in attributes {
            do throws(FileFailure) {
                if try await xattr(attribute.name, of: path) == attribute.value { continue }
            } catch {
                guard error.code == .noData else { throw error }
            }
            absent.append(attribute)
        }
        return absent
    }

    /// Whether the stored file equals the first `item.status.size` bytes of the local one.
    func holdsContent(_ item: PutVerb.Item) async throws -> Bool {
        let size = item.status.size
        if size == 0 { return true }
        guard let content = try LocalContent(item, names.operation) else { return false }
        if size <= ChangeBatch.fileLimit { return try await holdsStart(of: item, content, length: size) }
        var offset: UInt64 = 0
        var change: UInt64?
        while offset < size {
            guard case .extents(let page) = try await perform(.extents(path: item.remote, offset: offset, limit: 256)).value,
                page.isSound, page.size == size, page.end > offset, page.change == change ?? page.change
            else { return false }
            // Inline bytes have no extent and look like a hole. They lie at the start of a file, so read that part.
            if offset == 0, page.extents.first.map({ $0.offset > 0 || $0.length < ChangeBatch.fileLimit }) ?? true {
                offset = UInt64(ChangeBatch.fileLimit)
                guard try await holdsStart(of: item, content, length: offset) else { return false }
            }
            let range = min(offset, page.end)..<page.end
            guard try await onDiskThread({ try content.matches(page.extents, in: range) }) else { return false }
            (offset, change) = (page.end, page.change)
        }
        return true
    }

    private func holdsStart(of item: PutVerb.Item, _ content: LocalContent, length: UInt64) async throws -> Bool {
        let stored = try await client.bytes(filesystem, item.remote, session: session, range: 0..<length)
        let local = try await onDiskThread { try content.read(at: 0, upTo: Int(length), atLeast: Int(length)) }
        return stored.readableBytesView.elementsEqual(local)
    }
}
