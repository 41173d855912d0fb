import CLinux
import Foundation
import Testing

extension Processes {
    /// What programs see of a mount while other hosts change or remove their files.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts are unavailable: \(LiveMount.obstacle)"))
    struct MountSafetyTests {
        private func python(_ program: String, in cluster: LocalCluster) throws -> String {
            try Data(program.utf8).write(to: cluster.folder.appendingPathComponent("program.py"))
            return LiveMount.shell("python3 program.py", in: cluster.folder.path, within: 180).output
        }

        @Test func aVolumeMountKeepsItsSnapshotUntilReload() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let other = try LiveMount(cluster, "volume/data", at: "other", ["--commit-every", "0"])
            defer { other.end() }
            #expect(LiveMount.shell("echo old > changed; echo old > removed; sync .", in: other.path).status == 0)
            let job = try LiveMount(cluster, "volume/data", at: "job", ["--commit-every", "1", "--attribute-cache", "0"])
            defer { job.end() }
            #expect(LiveMount.shell("echo new > changed; rm removed; mkdir out; sync .", in: other.path).status == 0)

            let identity = "stat -c '%i %z' out out/result changed"
            let before = LiveMount.shell("mkdir out; echo 1 > out/result; \(identity)", in: job.path).output
            let published = "until '\(LocalCluster.program)' volume get data /out/result - --data-dir '\(cluster.directory)'; do :; done"
            #expect(LiveMount.shell(published).status == 0)
            let view = "cat changed removed out/result"
            #expect(LiveMount.shell("\(view); \(identity)", in: job.path).output == "old\nold\n1\n" + before)
            try job.write("second", "2")
            #expect(cluster.run(["volume", "commit", job.path]).status == 0)
            #expect(LiveMount.shell("\(view); \(identity)", in: job.path).output == "old\nold\n1\n" + before)

            for verb in ["kill", "restart"] { try #require(cluster.run(["fault", verb, cluster.nodes[0].name]).status == 0) }
            #expect(LiveMount.shell("echo 3 >> out/result; sync .; \(view)", in: job.path).output == "old\nold\n1\n3\n", "\(job.log)")
            #expect(!cluster.run(["volume", "conflicts", "data"]).output.contains("result"))
            #expect(cluster.run(["volume", "reload", job.path]).status == 0)
            #expect(LiveMount.shell("ls; cat changed out/result", in: job.path).output == "changed\nout\nsecond\nnew\n1\n3\n")
        }

        @Test func aMountOutlivesItsVersionAndItsNode() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data", "--keep-versions", "1"]).status == 0)
            let job = try LiveMount(cluster, "volume/data", at: "job", ["--commit-every", "0"])
            defer { job.end() }
            try job.write("mine", "1")
            #expect(cluster.run(["volume", "put", "data", "-", "/theirs"], input: Data("2".utf8)).status == 0)
            for verb in ["kill", "restart"] { try #require(cluster.run(["fault", verb, cluster.nodes[0].name]).status == 0) }
            #expect(LiveMount.shell("sync .", in: job.path).status == 0, "\(job.log)")
            #expect(cluster.run(["volume", "ls", "data"]).output == "mine\ntheirs\n")
            #expect(LiveMount.shell("ls", in: job.path).output == "mine\n")
        }

        @Test func replacedAndRemovedObjects() throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a", "--mode", "777"]).status == 0)
            let mounts = try ["a", "b"].map { try LiveMount(cluster, "nfs/share", at: $0, ["--region", $0]) }
            defer { for mount in mounts { mount.end() } }
            #expect(try python(Self.replacing, in: cluster) == "replaced ok\nrotated new\nremoved 300000 0\ndirectory 0 []\n")
            let corners = """
                other() { setpriv --reuid 100 --regid 101 "$@"; }
                for f in written cut member; do echo x > $f; chmod 2666 $f; done; touch list; chown 100:100 list; chmod 2755 list
                other --clear-groups sh -c 'echo y >> written; truncate -s 0 cut; setfacl -m o::rwx list'
                other --groups 0 sh -c 'echo y >> member'; stat -c %a written cut list member
                """
            #expect(LiveMount.shell(corners, in: mounts[0].path).output == "666\n666\n757\n2666\n")
        }

        private static let replacing = """
            import os, threading
            def put(path, text):
                with open(path, 'w') as f: f.write(text)
            put('a/latest', '0')
            done = threading.Event()
            def replace():
                while not done.is_set():
                    put('a/next', '1'); os.replace('a/next', 'a/latest')
            writer = threading.Thread(target=replace, daemon=True); writer.start()
            for _ in range(30):
                with open('b/latest') as f: int(f.read())
            done.set(); writer.join(); print('replaced ok')

            put('a/log', 'old'); open('b/log').close(); os.rename('a/log', 'a/log.1'); put('a/log', 'new')
            print('rotated', open('b/log').read())

            put('a/large', 'x' * 300000)
            with open('b/large') as f:
                os.remove('a/large'); print('removed', len(f.read()), os.path.exists('a/large') + 0)

            for _ in range(20):
                os.mkdir('a/d'); f = open('a/d/scratch', 'w'); f.write('x'); os.unlink('a/d/scratch'); f.close(); os.rmdir('a/d')
            os.mkdir('a/d'); d = os.open('a/d', os.O_RDONLY); os.rmdir('a/d'); print('directory', os.fstat(d).st_nlink, os.listdir(d))
            """
    }
}
