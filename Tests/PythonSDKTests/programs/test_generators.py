"""Remote calls of generators."""

import asyncio
import itertools
import os
import time

import pytest
from launching import content, write

import atoll
from atoll.exception import ExecutionError, FunctionTimeoutError, InvalidError
from clusters import wait_for

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


@pytest.mark.long
def test_items_arrive_while_the_generator_runs_and_before_its_error(tmp_path):
    app = atoll.App()

    @app.function(retries=1)
    def steps(first):
        yield first
        wait_for((tmp_path / "go").exists)
        yield bytes(3 << 20)
        raise KeyError("last")

    relay = app.function(is_generator=True)(lambda: itertools.islice(steps.remote_gen("nested"), 2))
    with app.run():
        items = steps.remote_gen(None)
        assert next(items) is None
        (tmp_path / "go").touch()
        assert next(items) == bytes(3 << 20)
        with pytest.raises(KeyError, match="last"):
            next(items)
        assert list(relay.remote_gen()) == ["nested", bytes(3 << 20)]


@pytest.mark.parametrize("inputs", [1, 4])
def test_a_generator_is_closed_when_its_consumer_stops(tmp_path, inputs):
    app = atoll.App()

    @app.cls(max_containers=1)
    @atoll.concurrent(max_inputs=inputs)
    class Counter:
        @atoll.enter()
        async def start(self):
            self.pid = os.getpid()

        @atoll.method()
        def plain(self):
            try:
                yield from itertools.repeat(self.pid)
            finally:
                (tmp_path / "plain").touch()

        @atoll.method()
        async def on_loop(self):
            try:
                while True:
                    yield self.pid
            finally:
                (tmp_path / "on_loop").touch()

    async def first(items):
        item = await anext(items)
        await items.aclose()
        return item

    with app.run():
        pids = {asyncio.run(first(method.remote_gen.aio())) for method in (Counter().plain, Counter().on_loop)}
        assert len(pids) == 1 and (tmp_path / "plain").exists() and (tmp_path / "on_loop").exists()
    assert asyncio.run(first(Counter().on_loop.local())) == os.getpid()


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(
    ("ending", "error"), [(lambda: os._exit(0), ExecutionError), (lambda: time.sleep(600), FunctionTimeoutError), (open, TypeError)]
)
def test_a_generator_that_is_cut_short_does_not_just_end(ending, error):
    app, received = atoll.App(), []

    @app.function(timeout=3 if error is FunctionTimeoutError else 300, startup_timeout=1)
    def items():
        yield 1
        yield ending()

    with app.run(), pytest.raises(error):
        received.extend(items.remote_gen())
    assert received == [1] or error is FunctionTimeoutError


def test_a_single_use_generator_has_committed_when_its_items_end(tmp_path, name):
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)
    save = app.function(volumes={tmp_path: volume}, single_use_containers=True)(lambda: (yield (tmp_path / "a").write_text("saved")))
    with app.run():
        assert list(save.remote_gen()) == [5] and content(volume, "a") == "saved"


def test_the_wrong_kind_of_call_is_refused():
    app = atoll.App()
    generator, plain = app.function()(lambda: (yield)), app.function()(print)
    with app.run():
        for attempt in (generator.remote, generator.spawn, lambda: list(generator.map([1])), plain.remote_gen):
            with pytest.raises(InvalidError, match="a generator"):
                attempt()


@pytest.mark.long
def test_the_command_prints_each_item(cluster, tmp_path):
    result = cluster.python("-m", "atoll", "run", write(tmp_path / "job.py", "@app.function()\ndef count():\n    yield from range(3)"))
    assert result.stdout == "0\n1\n2\n", result.stderr
