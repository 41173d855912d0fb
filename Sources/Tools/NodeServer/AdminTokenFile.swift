import Console
import Foundation
import HTTPAPI
import Logging
import Primitives

/// Reads a node's admin token file, and follows its changes.
enum AdminTokenFile {
    private static let maximumTokens = 4
    private static let pollSeconds = 0.5

    private enum Reading: Equatable {
        case valid([Digest])
        case invalid(cause: String)
    }

    /// One to four tokens.
    static func read(_ path: String) throws -> [String] {
        var status = stat()
        guard stat(path, &status) == 0 else { throw LocalFiles.failure("read", path) }
        guard status.st_mode & 0o077 == 0 else {
            throw CommandFailure(
                "read", path, "this secret is readable by other users",
                hint: "run chmod 600 on it, and make a new one if it may have been read")
        }
        let tokens = try TokenFile.all(path)
        guard !tokens.isEmpty, tokens.allSatisfy({ (16...256).contains($0.utf8.count) }) else {
            throw CommandFailure("read", path, "a token must have 16 to 256 characters", hint: "make one with `atoll ca init`")
        }
        guard tokens.count <= maximumTokens else {
            throw CommandFailure("read", path, "it has more than \(maximumTokens) tokens", hint: "remove the lines of old tokens")
        }
        return tokens
    }

    /// Reads the file, and keeps the result up to date until the process exits.
    static func follow(_ path: String, logger: Logger) throws -> AdminTokens {
        let tokens = AdminTokens(try hashes(path))
        // A pipe can be read only once.
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return tokens }
        // A thread of its own, because a stalled disk blocks the read.
        Thread.detachNewThread { poll(path, into: tokens, logger) }
        return tokens
    }

    private static func hashes(_ path: String) throws -> [Digest] { try read(path).map { SHA256.hash(Array($0.utf8)) } }

    private static func reading(_ path: String) -> Reading {
        do {
            return .valid(try hashes(path))
        } catch {
            return .invalid(cause: (error as? CommandFailure)?.cause ?? "\(error)")
        }
    }

    /// Acts on a change once two polls in a row agree, so that a half-copied file has no effect.
    private static func poll(_ path: String, into tokens: AdminTokens, _ logger: Logger) {
        var handled = Reading.valid(tokens.hashes)
        var previous = handled
        while true {
            Thread.sleep(forTimeInterval: pollSeconds)
            let current = reading(path)
            defer { previous = current }
            guard current == previous, current != handled else { continue }
            handled = current
            switch current {
            case .valid(let hashes):
                tokens.replace(with: hashes)
                logger.notice("reloaded the admin token file", metadata: ["file": "\(path)", "tokens": "\(hashes.count)"])
            case .invalid(let cause):
                logger.warning(
                    "cannot reload the admin token file; the previous tokens stay valid until you fix it",
                    metadata: ["file": "\(path)", "cause": "\(cause)"])
            }
        }
    }
}
