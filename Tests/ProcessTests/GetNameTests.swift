import APIClient
import APISchema
import FileAPI
import Foundation
import NIOCore
import Primitives
import Testing

extension Processes {
    /// `get` returns every name that a file system can store.
    @Suite(.serialized) struct GetNameTests {
        private static let names: [[UInt8]] = {
            let texts: [String] = [
                String(repeating: "x", count: 255), "new\nline", "100%2F", "a*b", "aXb", "-dash", "...", "\u{301}accent",
            ]
            let invalid: [UInt8] = [0x66, 0xff]
            return texts.map { Array($0.utf8) } + [invalid]
        }()

        /// Stores /t with the names above, and below it a file and a link whose paths exceed PATH_MAX.
        private func fill(_ client: APIClient, _ kind: FilesystemKind, in environment: String) async throws {
            let id = try await client.createFilesystem(NewFilesystem(kind: kind, name: kind.word, environment: environment)).id
            let session = try await client.openSession(id)
            let top = FilePath(components: [Array("t".utf8)])
            for name in Self.names {
                _ = try await client.put(id, top.appending(name), ByteBuffer(bytes: name), options: PutOptions(session: session))
            }
            var directory = top
            for _ in 0..<18 {
                let next = directory.appending([UInt8](repeating: UInt8(ascii: "d"), count: 250))
                let object = NewObject(.directory, mode: 0o755, owner: 0, group: 0)
                let made = try await client.perform(.make(path: next, object), session: session).outcome.value
                guard case .attributes(let attributes) = made else { throw LocalCluster.Failure(what: "make: \(made)") }
                directory = FilePath(base: attributes.inode, components: [])
            }
            let mode = OpenMode.create(mode: 0o644, exclusive: true, truncate: false)
            let create = FileOperation.open(path: directory.appending(Array("leaf".utf8)), mode: mode)
            let opened = try await client.perform(create, session: session).outcome.value
            guard case .opened(let handle, _) = opened else { throw LocalCluster.Failure(what: "open: \(opened)") }
            _ = try await client.perform(.write(handle: handle, offset: 0), session: session, payload: ByteBuffer(string: "deep"))
            _ = try await client.perform(.close(handle: handle, abandon: false), session: session)
            _ = try await client.perform(.symlink(target: [0x66, 0xfe], path: directory.appending(Array("link".utf8))), session: session)
            if kind == .volume { _ = try await client.perform(.commit(CommitOptions()), session: session) }
        }

        /// Each file holds its own name. A shell is used because `Process` passes only UTF-8 arguments.
        private static let script = #"""
            set -eu; atoll=$1 kind=$2; mkdir "$kind"; cd "$kind"; trap 'rm -rf tree one' EXIT; mkdir one
            "$atoll" "$kind" get "$kind" /t tree
            count=0
            for path in tree/* tree/...; do
                [ -f "$path" ] || continue
                name=${path#tree/}
                "$atoll" "$kind" get "$kind" "/t/$name" "one/$name"
                printf %s "$name" | cmp - "$path"
                cmp "$path" "one/$name"
                count=$((count + 1))
            done
            [ "$count" = "$3" ]
            [ "$(find tree -name leaf -execdir cat {} \;)" = deep ]
            [ "$(find tree -name link -printf %l)" = "$(printf 'f\376')" ]
            """#

        @Test func everyNameComesBack() async throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            for kind in [FilesystemKind.nfs, .volume] {
                let client = cluster.client(cluster.nodes[0])
                do {
                    try await fill(client, kind, in: cluster.environment)
                } catch {
                    await client.shutdown()
                    throw error
                }
                await client.shutdown()
                let shell = Process()
                shell.executableURL = URL(fileURLWithPath: "/bin/sh")
                shell.arguments = ["-c", Self.script, "sh", LocalCluster.program, kind.word, "\(Self.names.count)"]
                let settings = cluster.variables.merging(["PATH": "/usr/bin:/bin", "LC_ALL": "C"]) { $1 }
                shell.environment = ProcessInfo.processInfo.environment.merging(settings) { $1 }
                shell.currentDirectoryURL = cluster.folder
                shell.standardOutput = FileHandle.nullDevice
                try shell.run()
                let hasEnded = await LocalCluster.eventually(within: 120) { !shell.isRunning }
                if !hasEnded { shell.terminate() }
                try #require(hasEnded)
                #expect(shell.terminationStatus == 0, "\(kind.word)")
            }
        }
    }
}
