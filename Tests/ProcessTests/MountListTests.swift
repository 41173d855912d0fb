import Foundation
import Testing

/// Whether lists can be tried here.
private enum ListPrograms {
    static let obstacle: String = {
        if !LiveMount.obstacle.isEmpty { return LiveMount.obstacle }
        for (program, package) in [("setfacl", "acl"), ("setpriv", "util-linux")] where !LiveMount.has(program) {
            return "the package \(package) is missing"
        }
        return ""
    }()
}

extension Processes {
    /// Access control lists through mounts of both kinds: the programs of the package `acl`, other users who are let in and kept out,
    /// copies.
    @Suite(
        .serialized, .enabled(if: ListPrograms.obstacle.isEmpty, "access control lists can not be tried here: \(ListPrograms.obstacle)")
    )
    struct MountListTests {
        @Test func listsOfBothKinds() async throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            for (source, point) in [("nfs/share", "n"), ("volume/data", "v")] {
                let mount = try LiveMount(cluster, source, at: point)
                defer { mount.end() }
                try users(mount)
                try newEntries(mount)
                try copies(mount)
                let lists = shell("getfacl -n f d d/new d/sub", in: mount)
                #expect(mount.unmount().status == 0)
                let again = try LiveMount(cluster, source, at: point)
                defer { again.end() }
                #expect(shell("getfacl -n f d d/new d/sub", in: again) == lists, "\(source)")
                #expect(again.unmount().status == 0)
            }
        }

        /// What the line says; names in it are relative, so that nobody needs a right to what is above the mount.
        private func shell(_ line: String, in mount: LiveMount, _ location: SourceLocation = #_sourceLocation) -> String {
            let result = LiveMount.shell(line, in: mount.path)
            #expect(result.status == 0, "\(mount.path): \(line): \(result.output)", sourceLocation: location)
            return result.output
        }

        private func may(_ user: Int, _ line: String, in mount: LiveMount) -> Bool {
            LiveMount.shell("setpriv --reuid=\(user) --regid=\(user) --clear-groups /bin/sh -c '\(line)'", in: mount.path).status == 0
        }

        private func users(_ mount: LiveMount) throws {
            _ = shell("echo secret > f && chmod 640 f", in: mount)
            #expect(!may(7_001, "cat f", in: mount))
            _ = shell("setfacl -m u:7001:r,u:7002:rw f", in: mount)
            #expect(
                shell("getfacl -cEn f", in: mount) == "user::rw-\nuser:7001:r--\nuser:7002:rw-\ngroup::r--\nmask::rw-\nother::---\n\n")
            #expect(shell("stat -c %a f", in: mount) == "660\n")
            #expect(may(7_001, "cat f", in: mount) && !may(7_001, "echo x >> f", in: mount))
            #expect(may(7_002, "echo more >> f", in: mount) && !may(7_003, "cat f", in: mount))
            #expect(mount.text("f") == "secret\nmore\n")
            // The group bits of the mode are the mask.
            _ = shell("chmod g=r f", in: mount)
            #expect(may(7_002, "cat f", in: mount) && !may(7_002, "echo x >> f", in: mount))
            // Others are kept out by name, though everybody else is let in.
            _ = shell("chmod o=r f && setfacl -m u:7001:- f", in: mount)
            #expect(may(7_003, "cat f", in: mount) && !may(7_001, "cat f", in: mount))
            #expect(!may(7_002, "setfacl -m u:7002:rwx f", in: mount))
            #expect(LiveMount.shell("setfacl -d -m u:7001:r f", in: mount.path).status != 0)
            _ = shell("cp f g && setfacl -m u:7001:r g && setfacl -b g", in: mount)
            #expect(shell("getfacl -cn g | wc -l", in: mount) == "4\n")
        }

        /// A default list of the directory decides in place of the umask.
        private func newEntries(_ mount: LiveMount) throws {
            _ = shell("umask 077; : > plain; mkdir d; chmod 755 d; setfacl -m u:7001:rwx d; setfacl -d -m u:7001:rwx d", in: mount)
            _ = shell("umask 077; echo one > d/new; mkdir d/sub; mkfifo d/pipe; ln -s new d/link", in: mount)
            #expect(shell("stat -c %a plain d/new d/sub d/pipe", in: mount) == "600\n664\n775\n664\n")
            let sub = shell("getfacl -cn d/sub | grep -c ^default:", in: mount)
            #expect(sub == "5\n")
            #expect(may(7_001, "echo two >> d/new && echo mine > d/sub/mine && rm d/pipe", in: mount))
            #expect(!may(7_002, "echo x >> d/new", in: mount) && !may(7_002, "echo x > d/sub/theirs", in: mount))
            #expect(mount.text("d/new") == "one\ntwo\n")
        }

        private func copies(_ mount: LiveMount) throws {
            func lists(_ folder: String) -> String { shell("cd \(folder) && getfacl -n . new sub sub/mine", in: mount) }
            let expected = lists("d")
            _ = shell("cp -a d copied && mkdir packed && tar --acls -C d -cf - . | tar --acls -C packed -xpf -", in: mount)
            #expect(lists("copied") == expected && lists("packed") == expected)
            guard LiveMount.has("rsync") else { return print("rsync is not here: lists are not tried with it") }
            _ = shell("rsync -aA d/ synced/", in: mount)
            #expect(lists("synced") == expected)
            #expect(shell("rsync -aAin d/ synced/", in: mount) == "")
        }
    }
}
