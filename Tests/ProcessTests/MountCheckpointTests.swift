import Foundation
import Synchronization
import Testing

extension Processes {
    /// A program that replaces its checkpoint again and again, without any sync, and is killed at any moment; and one of another region
    /// that reads it all the while.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountCheckpointTests {
        /// A reader of a network file system finds the newest one each time it opens it, and is told where the one that it has open is
        /// replaced (ESTALE): it opens again. A reader of a volume stays with its version until it asks for the next (`reload`), and what it
        /// has open it reads to the end.
        @Test func aWriterThatIsKilled() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            for source in ["nfs/share", "volume/data"] {
                let isVolume = source.hasPrefix("volume")
                let (here, there) = isVolume ? ("v-writer", "v-reader") : ("n-writer", "n-reader")
                let writer = try LiveMount(cluster, source, at: here, ["--region", "a"] + (isVolume ? ["--commit-every", "1"] : []))
                defer { writer.end() }
                let reader = try LiveMount(cluster, source, at: there, ["--region", "b"])
                defer { reader.end() }

                let seen = Seen()
                let looking = Task.detached { [path = reader.path] in
                    while !Task.isCancelled {
                        if isVolume { #expect(cluster.run(["volume", "reload", path]).status == 0) }
                        let checkpoint = Checkpoint(path + "/model")
                        seen.checkpoints.withLock { $0.append(checkpoint) }
                    }
                    return seen.checkpoints.withLock { $0 }
                }
                // A busy machine needs more and longer rounds until the reader has seen two checkpoints.
                for round in 1...120 where round <= 8 || seen.checkpoints.withLock({ Set($0.compactMap(\.number)).count < 2 }) {
                    let delay = Double.random(in: 0.05...min(5, 0.8 + 0.2 * Double(max(0, round - 8))))
                    _ = LiveMount.shell("timeout -s KILL \(delay) /bin/sh '\(try script(cluster, round))'", in: writer.path)
                    let left = Checkpoint(writer.at("model"))
                    // Its last rename may be under way yet.
                    #expect(left.number != nil || left == .missing, "\(source): killed after \(delay) s it left \(left)")
                }
                looking.cancel()
                let found = await looking.value
                #expect(found.filter(\.isTorn) == [], "\(source)")
                let numbers = found.compactMap(\.number)
                #expect(numbers == numbers.sorted(), "\(source): an older one came after a newer one: \(numbers)")
                #expect(Set(numbers).count > 1, "\(source): the reader has seen too few to tell: \(found)")
                #expect(!isVolume || !found.contains(.replaced), "a reader of a volume lost what it had open")

                #expect(LiveMount.shell("sync '\(writer.path)'").status == 0)
                #expect(!isVolume || cluster.run(["volume", "reload", reader.path]).status == 0)
                let last = Checkpoint(writer.at("model"))
                #expect(last.number != nil && Checkpoint(reader.at("model")) == last, "\(source): \(last)")
                for mount in [reader, writer] {
                    let end = mount.unmount()
                    #expect(end.status == 0, "\(source): \(end)")
                }
            }
        }

        /// Writes checkpoints for ever, each under another name first. One program writes all of it: where that is killed nothing is renamed.
        private func script(_ cluster: LocalCluster, _ round: Int) throws -> String {
            try cluster.write(
                "writer-\(round)",
                """
                n=\(round * 1_000)
                while :; do
                    n=$((n + 1))
                    awk -v n=$n 'BEGIN { for (i = 0; i < \(Checkpoint.lines); i++) printf "%08d\\n", n }' >model.tmp && mv model.tmp model
                done
                """)
        }
    }
}

private final class Seen: Sendable {
    let checkpoints = Mutex<[Checkpoint]>([])
}

/// What somebody finds who reads the checkpoint from its beginning to its end: its number, in each of its lines.
private enum Checkpoint: Equatable {
    static let lines = 200_000

    case missing, whole(Int)
    /// Another one took its place meanwhile.
    case replaced
    case torn(String)

    init(_ path: String) {
        let file = open(path, O_RDONLY)
        guard file >= 0 else {
            self = errno == ENOENT ? .missing : .torn("open: \(String(cString: strerror(errno)))")
            return
        }
        defer { close(file) }
        var (bytes, count) = ([UInt8](repeating: 0, count: Self.lines * 9 + 1), 0)
        while count < bytes.count {
            let got = bytes.withUnsafeMutableBytes { read(file, $0.baseAddress! + count, $0.count - count) }
            if got == 0 { break }
            guard got > 0 else {
                self = errno == ESTALE ? .replaced : .torn("read at \(count): \(String(cString: strerror(errno)))")
                return
            }
            count += got
        }
        // Each line is the one before it.
        let isEven = bytes.withUnsafeBytes { memcmp($0.baseAddress!, $0.baseAddress! + 9, max(0, count - 9)) == 0 }
        let number = Int(String(decoding: bytes.prefix(8), as: UTF8.self))
        if let number, isEven, count == Self.lines * 9 {
            self = .whole(number)
        } else {
            self = .torn("\(count) bytes, number \(number ?? -1)")
        }
    }

    var number: Int? { if case .whole(let number) = self { number } else { nil } }
    var isTorn: Bool { if case .torn = self { true } else { false } }
}
