"""Classes and their hooks, concurrent calls, secrets, and spawned calls."""

import asyncio
import os
import signal
import threading
import time

import pytest
from launching import content, started, write

import atoll
from atoll.exception import ExecutionError, FunctionTimeoutError, NotFoundError, OutputExpiredError, SecretWarning
from clusters import wait_for

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


@pytest.mark.long
def test_methods_share_an_object_for_each_set_of_parameters(tmp_path, name):
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)

    class Base:
        @atoll.enter()
        async def second(self):
            self.events.append("second")

    @app.cls(volumes={tmp_path: volume}, max_containers=1)
    class Log(Base):
        file: str = atoll.parameter(default="a")

        @atoll.enter(snap=True)
        def first(self):
            self.events = ["first"]

        @atoll.method()
        def add(self, event):
            self.events.append(event)
            return len(self.events)

        @atoll.method()
        async def add_twice(self, event):
            return [self.add.local(event) for _ in range(2)]

        @atoll.batched(max_batch_size=0, wait_ms=0)
        def lengths(self, texts):
            return list(map(len, texts))

        @atoll.exit()
        def save(self):
            (tmp_path / self.file).write_text(" ".join(self.events))

    with app.run():
        assert [Log().add.remote("x"), Log(file="a").add_twice.remote("y"), Log(file="b").add.remote("z")] == [3, [4, 5], 3]
        assert list(Log().lengths.map(["ab", "c"])) == [2, 1]
    assert [content(volume, file) for file in "ab"] == ["first second x y y", "first second z"]
    assert (Log().add.local("x"), asyncio.run(Log().add_twice.local("x")), Log(file="c").file) == (3, [3, 4], "c")


def test_failed_hooks_are_reported(tmp_path):
    app = atoll.App()

    @app.cls()
    class Model:
        @atoll.enter()
        def load(self):
            self.weights = (tmp_path / "weights").read_text()

        @atoll.method()
        def get(self):
            return self.weights

        @atoll.exit()
        def fail(self):
            raise KeyError("full")

        @atoll.exit()
        def clean(self):
            (tmp_path / "weights").unlink()

    with pytest.raises(ExecutionError, match=r"exit hook .*Model.fail raised KeyError\('full'\)"), app.run():
        with pytest.raises(FileNotFoundError):
            Model().get.remote()
        (tmp_path / "weights").write_text("w")
        assert Model().get.remote() == "w"
    assert not (tmp_path / "weights").exists()


@pytest.mark.parametrize(
    ("number", "method", "inputs"),
    [(signal.SIGINT, method, inputs) for method in ("train", "wait") for inputs in (1, 2)] + [(signal.SIGKILL, "train", 2)],
)
@pytest.mark.long
def test_ctrl_c_runs_exit_hooks_before_the_final_commit(cluster, tmp_path, name, number, method, inputs):
    source = f"""
        import asyncio, threading
        unpicklable = threading.Lock()

        @app.cls(volumes={{here / "data": modal.Volume.from_name("{name}", create_if_missing=True)}})
        @modal.concurrent(max_inputs={inputs})
        class Trainer:
            epoch: int = modal.parameter()

            @modal.method()
            def train(self, seconds: int):
                with unpicklable:
                    (here / "data/state").write_text("running")
                    (here / "started").touch()
                    time.sleep(seconds)

            @modal.method()
            async def wait(self, seconds: int):
                self.train.local(0)
                await asyncio.sleep(seconds)

            @modal.exit()
            def save(self):
                (here / "data/state").write_text(str(self.epoch + 1))
    """
    target = f"{write(tmp_path / 'job.py', source)}::Trainer.{method}"
    with started(cluster, tmp_path, "-m", "atoll", "run", target, "--epoch", 6, "--seconds", 600) as program:
        wait_for((tmp_path / "started").exists)
        program.send_signal(number)
        program.wait(120)
    assert content(atoll.Volume.from_name(name), "state") == ("7" if number == signal.SIGINT else "running")


@pytest.mark.long
def test_an_exit_hook_that_hangs_is_killed(monkeypatch):
    monkeypatch.setattr("atoll._runtime.worker._EXIT_HOOKS_TIMEOUT_S", 0.1)
    app = atoll.App()

    @app.cls()
    class Stuck:
        work = atoll.method()(lambda self: None)
        hang = atoll.exit()(lambda self: time.sleep(600))

    with pytest.raises(ExecutionError, match=r"exit hooks of Stuck .* did not finish"), app.run():
        Stuck().work.remote()


@pytest.mark.long
def test_concurrent_calls_commit_through_one_mount(tmp_path, name):
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)

    @app.cls(volumes={tmp_path: volume}, max_containers=1)
    @atoll.concurrent(max_inputs=4)
    class Writer:
        @atoll.enter()
        def prepare(self):
            self.together, self.limit = threading.Barrier(4, timeout=60), threading.Semaphore(4)

        @atoll.method()
        def write(self, file):
            assert self.limit.acquire(blocking=False)
            self.together.wait()
            (tmp_path / file).write_text(file)
            receipt = volume.commit()
            self.together.wait()
            volume.reload()
            self.limit.release()
            return content(volume.at(receipt), file)

    with app.run():
        assert "".join(Writer().write.map("abcdefgh")) == "abcdefgh"


@pytest.mark.long
def test_cancelling_a_task_spares_its_worker_and_cancelling_a_thread_does_not(tmp_path):
    app = atoll.App()

    @app.cls(max_containers=1)
    @atoll.concurrent(max_inputs=3)
    class Waiter:
        @atoll.method()
        async def task(self, file):
            try:
                (tmp_path / file).touch()
                await asyncio.sleep(600)
            finally:
                (tmp_path / file).unlink()

        @atoll.method()
        def thread(self, work):
            return work()

    with app.run():
        waiter = Waiter()
        pid = waiter.thread.remote(os.getpid)
        first, second = waiter.task.spawn("a"), waiter.task.spawn("b")
        third = waiter.thread.spawn(lambda: ((tmp_path / "c").touch(), time.sleep(600)))
        wait_for(lambda: len(os.listdir(tmp_path)) == 3)
        first.cancel()
        assert waiter.thread.remote(os.getpid) == pid and not (tmp_path / "a").exists()
        third.cancel()
        with pytest.raises(ExecutionError, match="a concurrent call timed out or was cancelled"):
            second.get()
        assert waiter.thread.remote(os.getpid) != pid
        with pytest.raises(FunctionTimeoutError):
            Waiter.with_options(timeout=0.05)().task.remote("d")


def test_secrets_reach_only_their_function(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("D", "environment")
    (tmp_path / ".env").write_text("export B='dot env' # comment\n")
    source = """
        from atoll import Secret
        other = modal.App("other", secrets=[Secret.from_dict({"A": "app", "B": "app"} if modal.is_local() else {})])

        @other.function(secrets=[Secret.from_dotenv(__file__), Secret.from_local_environ(["D"]), Secret.from_name("any")], env={"C": "env"})
        def inner():
            return [os.environ[key] for key in "ABCD"]

        @app.function()
        def outer():
            return os.environ.get("A"), inner.remote()

        app.include(other)
    """
    result = cluster.python("-m", "atoll", "run", "-m", f"{write(tmp_path / 'job.py', source).stem}::outer", cwd=tmp_path)
    assert result.stdout == "(None, ['app', 'dot env', 'env', 'environment'])\n", result.stderr
    for secret in (atoll.Secret.from_name("a", required_keys=["NOT_SET"]), atoll.Secret.from_dotenv(tmp_path, filename="NOT_SET")):
        app = atoll.App()
        app.function(secrets=[secret])(print)
        with pytest.raises(NotFoundError, match="NOT_SET"), app.run():
            pass


@pytest.mark.long
def test_a_named_secret_overrides_the_image_and_earlier_secrets(monkeypatch):
    for key in "ABC":
        monkeypatch.setenv(key, "named")
    app = atoll.App(image=atoll.Image.debian_slim().env({"A": "image", "HOME": "/image"}), secrets=[atoll.Secret.from_dict({"B": "app"})])

    def show(secret):
        return app.function(secrets=[secret], env={"C": "env"})(lambda: [os.environ[key] for key in ("A", "B", "C", "HOME")])

    unlisted, listed = show(atoll.Secret.from_name("prod")), show(atoll.Secret.from_name("prod", required_keys=["B"]))
    with app.run():
        with pytest.warns(SecretWarning, match="'prod' takes A, B from your environment"):
            assert unlisted.remote() == ["named", "named", "env", "/image"]
        assert listed.remote() == ["image", "named", "env", "/image"]


@pytest.mark.long
def test_spawned_calls(tmp_path, capsys, monkeypatch):
    app, from_id = atoll.App(), atoll.FunctionCall.from_id
    run = app.function(max_containers=1)(lambda work: work())
    with app.run():
        assert atoll.FunctionCall.gather(run.spawn(int), run.spawn(str)) == [0, ""]
        run.spawn_map([(tmp_path / "a").touch, lambda: 1 / 0])
        assert run.remote((tmp_path / "a").exists) and "ZeroDivisionError" in capsys.readouterr().err
        id = run.remote(lambda: run.spawn(lambda: wait_for((tmp_path / "go").exists)).object_id)
        with pytest.raises(TimeoutError):
            run.remote(lambda: atoll.FunctionCall.from_id(id).get(timeout=0))
        with pytest.raises(ZeroDivisionError):
            asyncio.run(atoll.functions.gather.aio(from_id(id), run.spawn(lambda: 1 / 0)))
        (tmp_path / "go").touch()
        assert from_id(id).get() and run.remote(lambda: atoll.FunctionCall.from_id(id).get())
        assert run.remote(lambda: atoll.FunctionCall.from_id(id).get(timeout=0))
        monkeypatch.setattr("atoll._runtime.spawned._RESULTS_MAX", 1)
        atoll.FunctionCall.gather(run.spawn(int), run.spawn(int))
        with pytest.raises(OutputExpiredError):
            from_id(id).get()


def test_a_single_use_worker_commits_before_its_call_returns(tmp_path, name):
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)
    run = app.function(volumes={tmp_path: volume}, single_use_containers=True)(lambda: (tmp_path / "pid").write_text(str(os.getpid())))
    with app.run():
        run.remote()
        assert not os.path.exists(f"/proc/{content(volume, 'pid')}")
