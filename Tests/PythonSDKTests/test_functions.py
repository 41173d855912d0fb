"""Calls: results, exceptions, output, timeouts and retries."""

import asyncio
import os
import signal
import sys
import textwrap
import threading
import time
import traceback

import pytest

import atoll
from atoll.exception import ExecutionError, FunctionTimeoutError, InvalidError, RemoteError
from clusters import REGIONS, wait_for

app = atoll.App("functions")
LOCK = threading.Lock()


@app.function(max_containers=1)
def run(work, *args, **kwargs):
    """Its global cannot be pickled, so the worker must import this module."""
    with LOCK:
        return work(*args, **kwargs)


@app.function(max_containers=1)
async def double(value):
    await asyncio.sleep(0)
    return 2 * value


@app.function(max_containers=1)
def factorial(number):
    return 1 if number < 2 else number * factorial.remote(number - 1)


@app.function()
def where(_=None):
    return os.environ["ATOLL_REGION"], os.getpid()


@pytest.fixture(scope="module", autouse=True)
def running(cluster):
    with app.run():
        yield


def test_a_call_runs_in_another_process():
    assert run.remote(lambda a, *, b: (a + b, atoll.is_local()), 1, b=2) == (3, False)
    assert run.local(os.getpid) == os.getpid() != run.remote(os.getpid)
    assert double.remote(4) == 8


@pytest.mark.long
def test_consecutive_calls_share_a_worker_and_parallel_calls_spread_over_regions():
    # Frequent thread switches let a call arrive before its predecessor's thread waits again.
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        assert len({where.remote() for _ in range(200)}) == 1
    finally:
        sys.setswitchinterval(interval)
    assert {region for region, _ in where.map(range(12))} == set(REGIONS)


def test_regions_are_chosen_by_list_and_by_broad_name():
    assert {region for region, _ in where.with_options(region=["eu", "ap-northeast"], max_containers=2).map(range(4))} == set(REGIONS[1:])
    with pytest.raises(InvalidError, match="unknown region 'e'; the cluster has us-east-1"):
        where.with_options(region="e").remote()


def test_map_and_starmap():
    assert list(double.map(range(600))) == list(range(0, 1200, 2))
    assert sorted(double.map([3, 1, 2], order_outputs=False)) == [2, 4, 6]
    assert list(run.starmap([(int, "11"), (int, "7")], kwargs={"base": 8})) == [9, 7]
    assert list(double.starmap(input_iterator=[(4,)])) == [8]
    one, error = run.map([int, int], ["1", "x"], return_exceptions=True)
    assert one == 1 and isinstance(error, ValueError)
    with pytest.raises(ValueError, match="invalid literal"):
        run.for_each([int], ["x"])


def test_asynchronous_forms():
    async def numbers():
        for number in range(3):
            yield number

    async def main():
        assert await asyncio.gather(double.remote.aio(1), double.remote.aio(2)) == [2, 4]
        assert await (await double.spawn.aio(3)).get.aio(timeout=60) == 6
        assert [value async for value in double.map.aio(numbers())] == [0, 2, 4]
        assert [value async for value in double.starmap.aio([(5,)])] == [10]
        with pytest.raises(InvalidError, match="async for"):
            list(double.map(numbers()))

    asyncio.run(main())


def test_cancelling_kills_a_running_call_and_drops_a_waiting_one(tmp_path):
    pid = run.remote(os.getpid)
    first = run.spawn(lambda: ((tmp_path / "first").touch(), time.sleep(600)))
    second = run.spawn((tmp_path / "second").touch)
    wait_for((tmp_path / "first").exists)
    with pytest.raises(TimeoutError):
        first.get(timeout=0)
    with pytest.raises(TimeoutError):
        asyncio.run(first.get.aio(timeout=0.01))
    second.cancel()
    asyncio.run(first.cancel.aio())
    with pytest.raises(ExecutionError, match="cancelled"):
        first.get()
    assert run.remote(os.getpid) != pid
    assert not os.path.exists(f"/proc/{pid}") and not (tmp_path / "second").exists()


@pytest.mark.long
def test_nested_and_recursive_calls_do_not_wait_for_their_own_callers():
    assert factorial.remote(2) == 2
    assert run.remote(lambda: list(double.map([1, 2]))) == [2, 4]

    @app.function(max_containers=1)
    def ping(count):
        return count and pong.remote(count - 1) + 1

    @app.function(max_containers=1)
    def pong(count):
        return count and ping.remote(count - 1) + 1

    assert pong.remote(0) == 0
    calls = [ping.spawn(2), pong.spawn(2)]
    assert [call.get(timeout=60) for call in calls] == [2, 2]


def test_an_exception_keeps_its_type_cause_and_traceback():
    class Refused(Exception):
        def __init__(self, code, *, resource):
            super().__init__(f"code {code}")
            self.code, self.resource = code, resource

    def fail():
        try:
            open("/no/such/file")  # noqa: SIM115
        except OSError as error:
            raise Refused(7, resource=threading.Lock()) from error

    with pytest.raises(Refused, match="code 7") as caught:
        run.remote(fail)
    error = caught.value
    assert error.code == 7 and "lock" in error.resource
    assert isinstance(error.__cause__, FileNotFoundError) and error.__cause__.filename == "/no/such/file"
    last = traceback.extract_tb(error.__traceback__)[-1]
    assert (last.filename, last.name) == (__file__, "fail") and last.line.startswith("raise Refused(7")


def test_what_cannot_travel_is_reported_and_the_worker_stays():
    class Stubborn(Exception):
        def __reduce__(self):
            raise TypeError("no")

    def fail():
        raise Stubborn("the reason")

    pid = run.remote(os.getpid)
    with pytest.raises(RemoteError, match=r"(?s)in fail.*Stubborn: the reason"):
        run.remote(fail)
    with pytest.raises(InvalidError, match="cannot pickle the arguments of run"):
        run.remote(id, threading.Lock())
    with pytest.raises(InvalidError, match="cannot pickle the function's result"):
        run.remote(lambda: threading.Lock())
    with pytest.raises(ExecutionError, match=r"raised SystemExit\(3\)"):
        run.remote(sys.exit, 3)
    assert run.remote(os.getpid) == pid


@pytest.mark.long
def test_a_script_keeps_its_classes_and_source_lines(cluster, tmp_path):
    script = tmp_path / "script.py"
    source = """
        import dataclasses, multiprocessing, pickle
        import atoll

        app = atoll.App()
        unit = "m"

        @dataclasses.dataclass
        class Length:
            value: int
            def text(self):
                return f"{self.value} {unit}"

        class TooLong(Exception):
            def __init__(self, length, limit):
                super().__init__(f"{length} exceeds {limit}")

        def square(number):
            return number * number

        @app.function()
        def measure(number):
            if number > 9:
                raise TooLong(number, 9)
            with multiprocessing.get_context("fork").Pool(1) as pool:
                return pickle.loads(pickle.dumps(Length(pool.apply(square, [number]))))

        with app.run():
            length = measure.remote(3)
            unit = "km"
            print(length == Length(9), length.text())
            try:
                measure.remote(10)
            except TooLong:
                print("caught")
                raise
    """
    script.write_text(textwrap.dedent(source))
    result = cluster.python(script)
    assert result.stdout == "True 9 km\ncaught\n", result.stderr
    _, found, rest = result.stderr.partition(f'File "{script}", line 24, in measure\n    raise TooLong(number, 9)\n')
    assert found and "^" not in rest, result.stderr
    assert result.stderr.endswith("TooLong: 10 exceeds 9\n")


def test_output_arrives_while_the_call_runs(capsys, tmp_path):
    def talk():
        print("größer")
        os.system("echo from a subprocess >&2")
        wait_for((tmp_path / "go").exists)
        print("no newline", end="")

    call, seen = run.spawn(talk), ["", ""]

    def has_both():
        seen[:] = map(str.__add__, seen, capsys.readouterr())
        return seen == ["größer\n", "from a subprocess\n"]

    wait_for(has_both)
    (tmp_path / "go").touch()
    call.get()
    assert capsys.readouterr().out == "no newline"


def test_a_timeout_ends_a_call_that_holds_the_gil():
    with pytest.raises(FunctionTimeoutError, match=r"function run exceeded its timeout of 0\.5 s"):
        run.with_options(timeout=0.5).remote(lambda: __import__("ctypes").PyDLL(None).sleep(600))


@pytest.mark.long
def test_retries_cover_exceptions_and_killed_workers(tmp_path):
    def attempt(log, failures):
        with log.open("a") as file:
            file.write("x")
        count = len(log.read_text())
        if count > len(failures):
            return count
        if failures[count - 1] == "kill":
            os.kill(os.getpid(), signal.SIGKILL)
        raise KeyError(count)

    retrying = run.with_options(retries=atoll.Retries(max_retries=2, initial_delay=0))
    assert retrying.remote(attempt, tmp_path / "a", ["raise", "kill"]) == 3
    with pytest.raises(KeyError, match="3"):
        retrying.remote(attempt, tmp_path / "b", ["raise"] * 9)
    with pytest.raises(ExecutionError, match=r"the worker of run in \S+ ended during the call: it was killed by signal 9"):
        run.remote(attempt, tmp_path / "c", ["kill"])
