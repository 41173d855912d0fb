import APIClient
import APISchema
import Foundation
import Primitives
import Testing

extension Processes {
    /// A mount by a user who is not root, through fusermount3: what it may read and write is what the file system's permissions say.
    @Suite(.serialized, .enabled(if: OtherUser.obstacle.isEmpty, "another user can not mount here: \(OtherUser.obstacle)"))
    struct MountUserTests {
        @Test func anotherUserMountsReadsAndWrites() async throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let user = try OtherUser(cluster)
            defer { user.end() }
            for (source, point) in [("nfs/share", "mnt-nfs"), ("volume/data", "mnt-volume")] {
                // Root gives a directory away, and keeps another.
                let roots = try LiveMount(cluster, source, at: "root-\(point)")
                defer { roots.end() }
                let given = LiveMount.shell(
                    "mkdir own kept && chown \(OtherUser.number) own && echo root > kept/file && chmod 700 kept && echo all > file",
                    in: roots.path)
                #expect(given.status == 0, "\(given.output)")
                #expect(roots.unmount().status == 0)

                let mounted = user.run("./atoll mount \(source) \(user.place)/\(point)")
                try #require(mounted.status == 0, "\(source): \(mounted.output)")
                #expect(user.run("cat \(point)/file").output == "all\n")
                let written = user.run(
                    "cd \(point)/own && mkdir d && echo mine > d/file && mv d/file moved && rmdir d && cat moved && stat -c %u moved")
                #expect(written.status == 0 && written.output == "mine\n\(OtherUser.number)\n", "\(source): \(written.output)")
                for refused in ["echo x > \(point)/new", "cat \(point)/kept/file", "rm -f \(point)/file", "chmod 777 \(point)/kept"] {
                    let result = user.run(refused)
                    #expect(result.status != 0 && !result.output.isEmpty, "\(source): \(refused) was done: \(result.output)")
                }
                // Not even root sees what another user has mounted (allow_other is root's alone to say).
                #expect(LiveMount.shell("ls '\(user.place)/\(point)/own'").status != 0)
                let unmounted = user.run("./atoll unmount \(user.place)/\(point)")
                #expect(unmounted.status == 0, "\(source): \(unmounted.output)")
                let again = try LiveMount(cluster, source, at: "root-\(point)")
                defer { again.end() }
                #expect(again.text("own/moved") == "mine\n")
            }
        }

        /// A file system belongs to whoever makes it: nobody has to give it to them first.
        @Test func anotherUserWritesInWhatTheyHaveMade() async throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            let user = try OtherUser(cluster)
            defer { user.end() }
            let number = OtherUser.number
            for (kind, point) in [("nfs", "mnt-nfs"), ("volume", "mnt-volume")] {
                let made = user.run("./atoll \(kind) create \(kind)-mine")
                try #require(made.status == 0, "\(kind): \(made.output)")
                let mounted = user.run("./atoll mount \(kind)/\(kind)-mine \(user.place)/\(point)")
                try #require(mounted.status == 0, "\(kind): \(mounted.output)")
                let written = user.run(
                    "stat -c %u:%g:%a \(point) && cd \(point) && mkdir d && echo mine > d/file && mv d/file . && cat file")
                #expect(written.status == 0 && written.output == "\(number):\(number):755\nmine\n", "\(kind): \(written.output)")
                let unmounted = user.run("./atoll unmount \(user.place)/\(point)")
                #expect(unmounted.status == 0, "\(kind): \(unmounted.output)")
            }
            // Somebody else's, for all: with the sticky bit, as /tmp.
            #expect(cluster.run(["nfs", "create", "all", "--owner", "1000:1000", "--mode", "1777"]).status == 0)
            // No directory for what runs is set, as in a shell of `su`, and a script ends its options.
            defer { for end in ["/mounts", ""] { rmdir("/tmp/atoll-\(number)" + end) } }
            let mounted = user.run("XDG_RUNTIME_DIR= ./atoll mount -- nfs/all \(user.place)/mnt-nfs")
            try #require(mounted.status == 0, "\(mounted.output)")
            #expect(user.run("stat -c %u:%g:%a mnt-nfs && echo x > mnt-nfs/x && cat mnt-nfs/x").output == "1000:1000:1777\nx\n")
            #expect(user.run("XDG_RUNTIME_DIR= ./atoll unmount \(user.place)/mnt-nfs").status == 0)
        }

        /// What lives as long as an app, given to one program alone.
        @Test(.enabled(if: OtherUser.obstacleOfNamespaces.isEmpty, "\(OtherUser.obstacleOfNamespaces)"))
        func aProgramOfAnotherUserWritesInAnEphemeralOne() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            let user = try OtherUser(cluster)
            defer { user.end() }
            let client = cluster.client(cluster.nodes[0])
            var ids: [String] = []
            do {
                let app = try await client.createApp(name: "job", leaseSeconds: 600)
                for kind in [FilesystemKind.nfs, .volume] {
                    var new = NewFilesystem(kind: kind, name: nil, mode: .ephemeral, owner: app.id)
                    (new.rootOwner, new.rootGroup) = (UInt32(OtherUser.number), UInt32(OtherUser.number))
                    ids.append("\(kind.word)/\(try await client.createFilesystem(new).id)")
                }
            } catch {
                await client.shutdown()
                throw error
            }
            await client.shutdown()
            for id in ids {
                let place = user.place + "/mnt-nfs"
                let result = user.run(
                    "./atoll run --region a --mount \(id):\(place) -- /bin/sh -c \"mkdir \(place)/d && echo mine > \(place)/d/file && cat \(place)/d/file\""
                )
                #expect(result.status == 0 && result.output.hasSuffix("mine\n"), "\(id): \(result.output)")
            }
        }
    }
}

/// `nobody`, by number: names are the machine's. With a place of their own, a program and a token that they may read.
struct OtherUser {
    static let number = 65_534

    /// Why another user than root can not mount here; empty where one can.
    static let obstacle: String = {
        if !LiveMount.obstacle.isEmpty { return LiveMount.obstacle }
        // As udev leaves it on Debian; containers and small machines have none.
        guard chmod("/dev/fuse", 0o666) == 0 else { return "/dev/fuse is root's alone" }
        for program in ["setpriv", "fusermount3"] where !LiveMount.has(program) { return "there is no \(program)" }
        // Without set-uid root it can not mount for others.
        guard LiveMount.shell("test -u \"$(command -v fusermount3)\"").status == 0 else { return "fusermount3 is not set-uid root" }
        return ""
    }()

    /// Why `atoll run --mount` is root's alone here.
    static let obstacleOfNamespaces: String = {
        if !obstacle.isEmpty { return obstacle }
        let tried = LiveMount.shell(
            "\(words) unshare --mount --user --map-current-user --keep-caps /bin/sh -c 'test -w /dev/fuse && mount -t tmpfs none /mnt'")
        return tried.status == 0 ? "" : "users can not mount in namespaces of their own here: \(tried.output)"
    }()

    private static let words = "setpriv --reuid=\(number) --regid=\(number) --clear-groups"

    let place: String
    private let node: String
    private let environment: String

    init(_ cluster: LocalCluster) throws {
        place = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-user-\(UInt64.random(in: 0 ... .max))").path
        node = try #require(cluster.nodes.first).http
        environment = cluster.environment
        let made = LiveMount.shell(
            "mkdir -m 755 '\(place)' && cp '\(LocalCluster.program)' '\(place)/atoll' && cp '\(cluster.directory)/admin-token' '\(place)/token'"
                + " && mkdir '\(place)/mnt-nfs' '\(place)/mnt-volume' '\(place)/run' && chown -R \(Self.number) '\(place)' && chmod 700 '\(place)/run'"
        )
        try #require(made.status == 0, "\(made.output)")
    }

    /// A line of the shell, without apostrophes.
    func run(_ line: String) -> CommandResult {
        LiveMount.shell(
            "cd '\(place)' && \(Self.words) env HOME='\(place)' XDG_RUNTIME_DIR='\(place)/run' "
                + "ATOLL_ENDPOINT=\(node) ATOLL_ENVIRONMENT=\(environment) ATOLL_TOKEN_FILE='\(place)/token' /bin/sh -c '\(line)'")
    }

    func end() { _ = LiveMount.shell("umount -l '\(place)'/mnt-* 2>/dev/null; rm -rf '\(place)'") }
}
