import CLinux
import Foundation
import Testing

/// What this machine has for Python.
enum InstalledPython {
    /// One that may have `dbm.sqlite3`.
    static let newer = "\"${ATOLL_NEWER_PYTHON:-python3}\""

    static func has(_ module: String, in python: String = "python3") -> Bool {
        LiveMount.shell("\(python) -c 'import \(module)'").status == 0
    }

    /// Of setuptools; empty where there is none.
    static let wheel = LiveMount.shell("ls /usr/share/python-wheels/setuptools-*.whl 2>/dev/null | head -1").output
        .trimmingCharacters(in: .newlines)
}

extension Processes {
    /// Programs that people use, unchanged, on both kinds. The test of one that is not installed is skipped.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountProgramTests {
        @Test(.enabled(if: InstalledPython.has("dbm.dumb"), "needs python3")) func shelveOnDumb() throws {
            try onBothKinds { try shelves($0, on: "dumb") }
        }

        @Test(.enabled(if: InstalledPython.has("dbm.gnu"), "needs python3-gdbm")) func shelveOnGdbm() throws {
            try onBothKinds { try shelves($0, on: "gnu") }
        }

        @Test(.enabled(if: InstalledPython.has("dbm.sqlite3", in: InstalledPython.newer), "needs Python 3.13, as ATOLL_NEWER_PYTHON"))
        func shelveOnSQLite() throws {
            try onBothKinds { try shelves($0, on: "sqlite3", by: InstalledPython.newer) }
        }

        @Test func aCheckpointWriter() throws { try onBothKinds { try checkpoints($0) } }

        @Test(.enabled(if: LiveMount.has("rsync"), "needs rsync")) func rsync() throws { try onBothKinds { try trees($0) } }

        @Test(.enabled(if: LiveMount.has("gcc") && LiveMount.has("make"), "needs gcc and make")) func aBuild() throws {
            try onBothKinds { try builds($0) }
        }

        @Test(.enabled(if: LiveMount.has("git"), "needs git")) func git() throws { try onBothKinds { commits($0) } }

        @Test(.long, .enabled(if: LiveMount.has("pip3") && !InstalledPython.wheel.isEmpty, "needs python3-pip and python3-setuptools-whl"))
        func pip() throws { try onBothKinds { installs($0) } }

        private func clusterWithBothKinds() throws -> LocalCluster {
            let cluster = try LocalCluster.shared(regions: ["a", "b", "c"])
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            return cluster
        }

        private func onBothKinds(_ body: (LiveMount) throws -> Void) throws {
            let cluster = try clusterWithBothKinds()
            defer { cluster.end() }
            for source in ["nfs/share", "volume/data"] {
                let mount = try LiveMount(cluster, source, at: source.replacingOccurrences(of: "/", with: "-"), ["--region", "a"])
                defer { mount.end() }
                try body(mount)
                let end = mount.unmount()
                #expect(end.status == 0, "\(source): \(end)")
            }
        }

        /// Whole programs with hundreds of files take their time on a busy machine.
        private func runs(_ line: String, in mount: LiveMount, _ expected: String? = nil, _ location: SourceLocation = #_sourceLocation) {
            let result = LiveMount.shell(line, in: mount.path, within: 300)
            #expect(result.status == 0, "\(mount.path): \(line): \(result.output)", sourceLocation: location)
            if let expected { #expect(result.output == expected, "\(mount.path): \(line)", sourceLocation: location) }
        }

        /// The cache of the guides. gdbm takes a lock of the whole file; SQLite takes those of ranges.
        private func shelves(_ mount: LiveMount, on back: String, by python: String = "python3") throws {
            let script = """
                import shelve, dbm, dbm.\(back)
                dbm._defaultmod = dbm._modules["dbm.\(back)"] = dbm.\(back)
                with shelve.open("shelve-\(back)") as cache:
                    print(cache.get("key"))
                    cache["key"] = {"value": 42}
                with shelve.open("shelve-\(back)", flag="r") as cache: print(cache.get("key"))
                """
            try Data(script.utf8).write(to: mount.cluster.folder.appendingPathComponent("cache-user.py"))
            let result = LiveMount.shell("\(python) '\(mount.cluster.folder.path)/cache-user.py'", in: mount.path)
            #expect(result.status == 0 && result.output == "None\n{'value': 42}\n", "\(back): \(result.output)")
        }

        /// A writer that is killed at some moment leaves the old checkpoint or the new one, whole.
        private func checkpoints(_ mount: LiveMount) throws {
            let writer = """
                n=0; while :; do n=$((n + 1)); head -c 300000 /dev/zero | tr '\\0' "$(printf '\\%o' $((65 + n % 26)))" > model.tmp
                sync model.tmp; mv model.tmp model; done
                """
            for delay in ["0.31", "0.52", "0.77"] {
                _ = LiveMount.shell(
                    "timeout -s KILL \(delay) /bin/sh -c '\(writer.replacingOccurrences(of: "'", with: "'\\''"))'", in: mount.path)
                let model = FileManager.default.contents(atPath: mount.at("model")) ?? Data()
                if model.isEmpty, !FileManager.default.fileExists(atPath: mount.at("model")) { continue }
                #expect(model.count == 300_000 && Set(model).count == 1, "\(mount.path): a torn checkpoint of \(model.count) bytes")
            }
            #expect(FileManager.default.fileExists(atPath: mount.at("model")))
        }

        /// A tree there and back, bit for bit.
        private func trees(_ mount: LiveMount) throws {
            let (source, back) = (
                mount.cluster.folder.path + "/tree", mount.cluster.folder.path + "/back-" + (mount.path as NSString).lastPathComponent
            )
            if !FileManager.default.fileExists(atPath: source) {
                let made = LiveMount.shell(
                    "mkdir -p '\(source)/d/e' && cd '\(source)' && head -c 700000 /dev/urandom > d/f && ln d/f d/e/hard && ln -s ../f d/e/soft && "
                        + "truncate -s 1M d/hole && chmod 2751 d/e && find . -depth -exec touch -h -d 2003-04-05T06:07:08.9 {} +")
                try #require(made.status == 0, "\(made.output)")
            }
            runs("rsync -aHX '\(source)/' rsynced/ && rsync -aHX rsynced/ '\(back)/'", in: mount)
            #expect(TreePicture.of(mount.at("rsynced")) == TreePicture.of(source) && TreePicture.of(back) == TreePicture.of(source))
            runs("rsync -aHXin '\(source)/' rsynced/", in: mount, "")
        }

        /// Packs the sources of a program with a library.
        private static let program = #"""
            set -e; mkdir -p program/src program/include
            echo 'int area(int width, int height);' >program/include/shape.h
            printf '#include "shape.h"\nint area(int width, int height) { return width * height; }\n' >program/src/shape.c
            printf '#include <stdio.h>\n#include "shape.h"\nint main(void) { printf("%%d\\n", area(6, 7)); }\n' >program/src/main.c
            printf 'program: src/main.o libshape.a\n\tgcc -o $@ $^\nlibshape.a: src/shape.o\n\tar rcs $@ $^\n' >program/Makefile
            printf '%%.o: %%.c include/shape.h\n\tgcc -g -Iinclude -c -o $@ $<\n' >>program/Makefile
            tar czf program.tar.gz program
            """#

        private func builds(_ mount: LiveMount) throws {
            let folder = mount.cluster.folder.path
            if !FileManager.default.fileExists(atPath: folder + "/program.tar.gz") {
                let packed = LiveMount.shell(Self.program, in: folder)
                try #require(packed.status == 0, "\(packed.output)")
            }
            // By the times of the files nothing is left to do, until a header changes.
            runs("tar xpf '\(folder)/program.tar.gz' && make -s -j2 -C program && program/program", in: mount, "42\n")
            runs("make -q -C program && touch program/include/shape.h && ! make -q -C program", in: mount, "")
        }

        private func commits(_ mount: LiveMount) {
            runs(
                "git init -q repository && cd repository && for n in 1 2 3 4 5; do echo $n > f$n; git add f$n; "
                    + "git -c user.name=a -c user.email=a@b commit -qm $n; done && git gc -q && git fsck && git log --oneline | wc -l",
                in: mount, "5\n")
        }

        /// A package of a hundred files or more, from a file: no index is asked.
        private func installs(_ mount: LiveMount) {
            let wheel = InstalledPython.wheel
            runs(
                "pip3 install -q --no-index --no-deps --no-warn-script-location --root-user-action ignore --target site '\(wheel)'",
                in: mount, "")
            runs(
                "PYTHONPATH=site python3 -c 'import setuptools; print(setuptools.__file__)'", in: mount,
                "\(mount.path)/site/setuptools/__init__.py\n")
        }

        /// flufl.lock from two regions at once: a counter that only its holder changes misses no step. On a volume, where each would get
        /// its own, the lock is refused.
        @Test(.enabled(if: InstalledPython.has("flufl.lock"), "needs python3-flufl.lock")) func lockFiles() async throws {
            let cluster = try clusterWithBothKinds()
            defer { cluster.end() }
            let script = """
                import sys, flufl.lock
                from datetime import timedelta
                for _ in range(int(sys.argv[1])):
                    with flufl.lock.Lock("counter.lock", lifetime=timedelta(seconds=30)):
                        try: count = int(open("counter").read())
                        except FileNotFoundError: count = 0
                        with open("counter", "w") as file: file.write(str(count + 1))
                """
            let path = cluster.folder.appendingPathComponent("counts.py").path
            try Data(script.utf8).write(to: URL(fileURLWithPath: path))
            let mounts = try ["a", "b"].map { try LiveMount(cluster, "nfs/share", at: "locks-\($0)", ["--region", $0]) }
            defer { for mount in mounts { mount.end() } }
            await withTaskGroup(of: CommandResult.self) { group in
                for mount in mounts {
                    let folder = mount.path
                    group.addTask { LiveMount.shell("python3 '\(path)' 4", in: folder) }
                }
                for await result in group { #expect(result.status == 0, "\(result.output)") }
            }
            #expect(mounts[0].text("counter") == "8")

            let volume = try LiveMount(cluster, "volume/data", at: "locks-v", ["--region", "a"])
            defer { volume.end() }
            let refused = LiveMount.shell("python3 '\(path)' 1", in: volume.path)
            #expect(refused.status != 0 && refused.output.contains("Operation not supported"), "\(refused.output)")
        }

        /// Many write files of their own, one waits for each to appear: a missing name is not believed for long.
        @Test func episodes() async throws {
            let cluster = try clusterWithBothKinds()
            defer { cluster.end() }
            let writer = try LiveMount(cluster, "nfs/share", at: "writer", ["--region", "a"])
            defer { writer.end() }
            let poller = try LiveMount(cluster, "nfs/share", at: "poller", ["--region", "b"])
            defer { poller.end() }
            let waiting = Task.detached { [path = poller.path] in
                LiveMount.shell("for n in 1 2 3 4 5; do until cat episode-$n.json 2>/dev/null; do sleep 0.02; done; done", in: path)
            }
            let worked = LiveMount.shell(
                "for n in 1 2 3 4 5; do (echo done $n > .new-$n && mv .new-$n episode-$n.json) & done; wait", in: writer.path)
            #expect(worked.status == 0, "\(worked.output)")
            let result = await waiting.value
            #expect(result.output == (1...5).map { "done \($0)\n" }.joined(), "\(result)")
        }

        /// SQLite in rollback mode from two hosts, one after the other.
        @Test(.enabled(if: LiveMount.has("sqlite3"), "needs sqlite3")) func aSharedDatabase() throws {
            let cluster = try clusterWithBothKinds()
            defer { cluster.end() }
            let one = try LiveMount(cluster, "nfs/share", at: "database-a", ["--region", "a"])
            defer { one.end() }
            let other = try LiveMount(cluster, "nfs/share", at: "database-b", ["--region", "b"])
            defer { other.end() }
            runs("sqlite3 shared.db 'create table t(x)'", in: one)
            for mount in [one, other, one, other] { runs("sqlite3 shared.db 'insert into t values (3)'", in: mount) }
            runs("sqlite3 shared.db 'select sum(x) from t; pragma integrity_check'", in: other, "12\nok\n")
        }
    }
}
