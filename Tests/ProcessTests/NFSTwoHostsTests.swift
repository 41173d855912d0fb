import Foundation
import TestSupport
import Testing

extension Processes {
    /// Two hosts with the kernel's own client, each at the node of its region, run the programs of the guides against each other.
    @Suite(
        .serialized, .enabled(if: KernelClient.obstacle.isEmpty, "no kernel client: \(KernelClient.obstacle)"),
        .enabled(
            if: LiveMount.shell("python3 -c 'import dbm.gnu, flufl.lock'").status == 0, "python3-gdbm or python3-flufl.lock is missing"))
    struct NFSTwoHostsTests {
        /// With 4.0 the ledger is done before the servers are killed: a lock that its holder gives up while the server is away stands until the
        /// lease is over, for such a client can not say that it has reclaimed everything.
        @Test(.long, arguments: [("4.2", "4.1"), ("4.0", "4.0")])
        func programsShareWhileServersAreKilled(first: String, second: String) async throws {
            let cluster = try LocalCluster(regions: ["north", "east"], map: "toy")
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "north"]).status == 0)
            let (home, far) = (cluster.node(in: "north"), cluster.node(in: "east"))
            let one = try KernelClient(cluster, servers: [home.nfs], name: "one")
            let two = try KernelClient(cluster, servers: [far.nfs], name: "two")
            try Data(Self.programs.utf8).write(to: URL(fileURLWithPath: one.shared + "/programs.py"))
            func script(_ version: String) -> String {
                """
                mount_nfs \(version) 1 share /mnt/a lookupcache=positive; cd /mnt/a
                /usr/bin/python3 $SHARED/programs.py \(version); cd /; umount /mnt/a
                """
            }
            let result = try await one.run(script(first)) {
                let other = try await two.run(script(second)) {
                    #expect(await two.made("waiting", within: 200))
                    // The server of one host, which leads the file system that both use, then that of the other.
                    for node in [home, far] {
                        #expect(cluster.run(["fault", "kill", node.name]).status == 0)
                        let restart = cluster.run(["fault", "restart", node.name])
                        #expect(restart.status == 0, "\(restart.errors)")
                    }
                    two.tell("restarted")
                }
                #expect(other.status == 0, "\(other.output)\(other.errors)")
            }
            #expect(result.status == 0, "\(result.output)\(result.errors)")
            // What they have written by turns, through another front end.
            let ledger = cluster.run(["nfs", "get", "share", "/ledger", "-"]).output.split(separator: "\n")
            #expect(ledger.enumerated().allSatisfy { $0.element.hasPrefix("\($0.offset) ") }, "\(ledger)")
            #expect(Set(ledger.compactMap { $0.split(separator: " ").last }) == ["one", "two"])
        }

        /// Both hosts run this. They tell each other how far they are by files in a folder that is not on the file system under test.
        private static let programs = #"""
            import dbm.dumb, dbm.gnu, errno, fcntl, flufl.lock, os, random, shelve, signal, socket, sqlite3, sys, time

            shared, host, hosts = os.environ["SHARED"], socket.gethostname(), ("one", "two")
            is_first, is_zero = host == hosts[0], sys.argv[1] == "4.0"

            def tell(name): open(f"{shared}/{name}", "w").close()
            def told(name): return os.path.exists(f"{shared}/{name}")
            def wait(name):
                deadline = time.monotonic() + 120
                while not told(name):
                    assert time.monotonic() < deadline, f"no {name}"
                    time.sleep(0.02)
            def meet(name):
                print(f"{name}, {time.monotonic():.1f} s after the start", flush=True)
                tell(f"{name}-{host}")
                for other in hosts: wait(f"{name}-{other}")

            def start(work, *arguments):
                process = os.fork()
                if process: return process
                try: work(*arguments)
                except BaseException as error:
                    print(f"{work.__name__}: {error!r}", flush=True)
                    os._exit(1)
                os._exit(0)
            def end(process): assert os.waitpid(process, 0)[1] == 0

            # The cache: with flufl.lock around it no change is lost, whatever is below shelve.
            def cache(back):
                dbm._defaultmod = dbm._modules[f"dbm.{back}"] = getattr(dbm, back)
                for n in range(3):
                    with flufl.lock.Lock("cache.lock", lifetime=60), shelve.open(back) as cache:
                        cache["count"] = cache.get("count", 0) + 1
                        cache[f"{host} {n}"] = [n] * 1000
                meet(f"cache on {back}")
                with flufl.lock.Lock("cache.lock", lifetime=60), shelve.open(back, flag="r") as cache:
                    assert dict(cache) == {"count": 6} | {f"{host} {n}": [n] * 1000 for host in hosts for n in range(3)}

            # Without it gdbm, which locks its file, tells the second one.
            def unguarded():
                meet("unguarded")  # Nobody reads the cache any more.
                if is_first:
                    with shelve.open("gnu"):
                        tell("opened")
                        return wait("refused")
                wait("opened")
                try: shelve.open("gnu").close()
                except dbm.gnu.error as error: assert error.errno == errno.EAGAIN, error
                else: raise AssertionError("both have the cache open")
                tell("refused")

            # A writer of checkpoints is killed at any moment; the other host reads an old one or a new one, whole.
            def train():
                while True:
                    with open("model.new", "wb") as file:
                        file.write(bytes([random.randrange(256)]) * 300_000)
                        file.flush()
                        os.fsync(file.fileno())
                    os.rename("model.new", "model")
            def checkpoints():
                if is_first:
                    wait("reading")
                    kills, deadline = 0, time.monotonic() + 120
                    while kills < 8 or not told("seen") and time.monotonic() < deadline:
                        kills += 1
                        process = start(train)
                        time.sleep(random.uniform(0.1, 0.6))
                        os.kill(process, signal.SIGKILL)
                        os.waitpid(process, 0)
                    return tell("trained")
                seen = set()
                while not told("trained"):
                    tell("reading")
                    try:
                        with open("model", "rb") as file: model = file.read()
                    except FileNotFoundError: continue
                    except OSError as error:
                        if error.errno != errno.ESTALE: raise
                        continue  # It was replaced while it was being read.
                    assert len(model) == 300_000 and len(set(model)) == 1, f"a torn checkpoint of {len(model)} bytes"
                    seen.add(model[0])
                    if len(seen) > 1: tell("seen")
                assert len(seen) > 1, "no new checkpoint was seen"

            def database():
                if is_first:
                    sqlite3.connect("database").execute("create table t(n integer primary key, host text, content blob)")
                    tell("created")
                wait("created")
                database = sqlite3.connect("database", timeout=60)
                for _ in range(5):
                    database.execute("insert into t values ((select count(*) from t), ?, randomblob(3000))", (host,))
                    database.commit()
                meet("database")
                assert database.execute("select count(*), max(n), count(distinct host) from t").fetchone() == (10, 9, 2)
                assert database.execute("pragma integrity_check").fetchone() == ("ok",)
                assert database.execute("pragma journal_mode").fetchone() == ("delete",)
                database.close()

            # Numbered lines of both, each under a lock of the file and synced: before the servers are killed, meanwhile and afterwards.
            def ledger():
                lines, after = [], 0
                with open("ledger", "a+b", buffering=0) as file:
                    while after < 3:
                        try: fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                        except BlockingIOError:
                            time.sleep(random.uniform(0, 0.1))
                            continue
                        os.mkdir(f"{shared}/holder")  # Fails where the other one has the lock too.
                        file.seek(0)
                        known, lines = lines, file.read().splitlines()
                        assert lines[:len(known)] == known, f"{len(known)} lines were synced, {len(lines)} are there"
                        lines.append(f"{len(lines)} {host}".encode())
                        file.write(lines[-1] + b"\n")
                        os.fsync(file.fileno())
                        os.rmdir(f"{shared}/holder")
                        fcntl.lockf(file, fcntl.LOCK_UN)
                        tell(f"{host}-writes")
                        after += is_zero or told("restarted")
                        time.sleep(random.uniform(0, 0.1))

            # One host holds a range while the servers are killed. The other is refused it before and after, and one of its processes waits for it.
            def refused(file):
                try: fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 90)
                except BlockingIOError: return
                raise AssertionError("a lock was granted twice")
            def waits(file):
                fcntl.lockf(file, fcntl.LOCK_EX, 10, 0)
                assert not told("held"), "a lock was granted twice"
            def locks():
                writer = start(ledger)
                if is_zero:
                    end(writer)
                    meet("ledger")
                with open("ranges", "a+b") as file:
                    if is_first:
                        fcntl.lockf(file, fcntl.LOCK_EX, 100, 0)
                        tell("held")
                        wait("asked")
                        if is_zero:  # Without the ledger nothing has told it of the restart: it is to reclaim before it gives up.
                            os.write(file.fileno(), b"x")
                            os.fsync(file.fileno())
                        os.remove(f"{shared}/held")
                        fcntl.lockf(file, fcntl.LOCK_UN, 100, 0)
                    else:
                        wait("held")
                        refused(file)
                        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 100)
                        if not is_zero: waiter = start(waits, file)
                        for other in hosts: wait(f"{other}-writes")
                        tell("waiting")
                        wait("restarted")
                        # With 4.0 it is not told, and asks ever more seldom: by now it would sleep for up to 30 s.
                        if is_zero: waiter = start(waits, file)
                        refused(file)
                        tell("asked")
                        end(waiter)
                if not is_zero: end(writer)

            meet("start")
            cache("gnu")
            if not is_zero: cache("dumb")  # It asks nothing else of the protocol.
            unguarded()
            checkpoints()
            database()
            locks()
            meet("end")
            """#
    }
}
