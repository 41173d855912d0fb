"""Schedules, patterns, and the errors of declarations. Nothing here needs a cluster."""

import sys
import warnings
import weakref
from concurrent.futures import Future
from datetime import datetime, timedelta
from pathlib import Path

import pytest

import atoll
from atoll._runtime.protocol import Outcome
from atoll._runtime.spawned import SpawnedCalls
from atoll._serving.scheduler import Scheduler
from atoll.exception import InvalidError, UnsupportedError

MODAL_WARNINGS = ["AsyncUsageWarning", "InternalAPIWarning", "ServerWarning"]


def utc(text):
    return datetime.fromisoformat(f"{text}+00:00")


START = utc("2024-01-31 12:00")


@pytest.mark.parametrize(
    ("schedule", "now", "due"),
    [
        (atoll.Period(hours=1), "2024-01-31 12:00", "2024-01-31 13:00"),
        (atoll.Period(hours=1), "2024-03-01 07:20", "2024-03-01 08:00"),
        (atoll.Period(months=1), "2024-02-01 00:00", "2024-02-29 12:00"),
        (atoll.Period(months=1), "2024-02-29 12:00", "2024-03-31 12:00"),
        (atoll.Cron("0 6 * * mon"), "2024-02-05 06:00", "2024-02-12 06:00"),
        (atoll.Cron("0 6 * * *", timezone="America/New_York"), "2024-03-09 11:00", "2024-03-10 10:00"),
        (atoll.Cron("30 1 * * *", timezone="America/New_York"), "2024-11-03 06:10", "2024-11-04 06:30"),
    ],
)
def test_next_time_of_a_schedule(schedule, now, due):
    assert schedule._next(START, utc(now)) == utc(due)


def test_scheduled_calls_neither_overlap_nor_pile_up_and_outlast_failures(capsys):
    function, calls = atoll.App().function(schedule=atoll.Period(hours=2))(lambda: None), []
    function._submit = lambda *arguments: calls.append(Future()) or calls[-1]
    scheduler = Scheduler([function], START)

    def count_after(hours):
        scheduler.tick(START + timedelta(hours=hours))
        return len(calls)

    assert list(map(count_after, (1, 2, 4))) == [0, 1, 1] and "still running" in capsys.readouterr().err
    calls[0].set_result(Outcome.of_error(KeyError("feed")))
    assert count_after(100) == 2 and "KeyError: 'feed'" in capsys.readouterr().err
    calls[1].set_result(Outcome.of_result(None))
    assert list(map(count_after, (101, 102))) == [2, 3]


def test_a_kept_result_does_not_keep_its_call_and_so_its_arguments():
    calls, call = SpawnedCalls(), Future()
    calls.add("id", call)
    call.set_result(Outcome.of_result(1))
    call = weakref.ref(call)
    assert call() is None and calls.find("id").result().unwrap() == 1


def test_ignore_patterns(tmp_path):
    (tmp_path / "ignore").write_text("# comment [\n*.txt\n!keep.txt\n**/cache/\n/build/**\n")
    matcher = atoll.FilePatternMatcher.from_file(tmp_path / "ignore")
    assert all(matcher(Path(path)) for path in ("a.txt", "cache/a", "a/b/cache/c/d", "build/a"))
    assert all((~matcher)(Path(path)) for path in ("keep.txt", "sub/a.txt", "cached", "build", "a/build/b"))


@pytest.mark.parametrize(
    ("declaration", "use", "alternative"),
    [
        ("from atoll import Sandbox; x: Sandbox | None", "Sandbox.create()", "subprocess"),
        ("import atoll.experimental; f = app.function()(atoll.experimental.clustered(size=2)(lambda: 0))", "f.remote()", "map"),
        (
            "c = app.cls()(atoll.experimental.http_server(80)(type('C', (), {'f': atoll.method()(lambda: 0)})))",
            "c.f.remote()",
            "web_server",
        ),
        ("s = app.server(port=1, unauthenticated=True)(atoll.sessioned()(type('S', (), {})))", "s.get_url()", "web_server"),
        ("f = app.function(proxy=atoll.Proxy.from_name('p'))(print)", "f.remote()", "firewall"),
        ("from atoll.config import config", "config.get('a')", "ATOLL_ variables"),
        ("from atoll.image import Image", "Image.debian_slim().copy_local_dir('a')", "add_local_dir"),
        ("from atoll.exception import SandboxTimeoutError", "app.deploy()", "atoll serve"),
        ("f = atoll.Function.from_name('a', 'f')", "f.remote()", "app.include"),
        ("c = atoll.Cls.from_name('a', 'C')", "c()", "app.include"),
        ("f = app.function(block_network=True)(print)", "f.remote()", "firewall"),
        ("f = app.function(volumes={'/b': atoll.CloudBucketMount('b')})(print)", "f.with_concurrency(max_inputs=2).remote()", "read_only"),
        ("app.run(detach=False)", "app.run(detach=True)", "atoll serve"),
        ("", "atoll.Secret.objects.create('a', {})", "from_dict"),
        ("", "atoll.CloudBucketMount('b', oidc_auth_role_arn='a')", "access keys"),
        ("", "atoll.FunctionCall.from_id('fc-1')", "volume"),
    ],
)
def test_an_unsupported_feature_fails_when_used_and_names_an_alternative(declaration, use, alternative):
    names = {"atoll": atoll, "app": atoll.App()}
    exec(declaration, names)
    with pytest.raises(UnsupportedError, match=f"not supported.*; .*{alternative}"):
        exec(use, names)


def test_a_missing_extra_is_named(monkeypatch):
    monkeypatch.setitem(sys.modules, "cronsim", None)
    with pytest.raises(UnsupportedError, match="pip install cronsim"):
        atoll.Cron("* * * * *")._next(START, START)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("Period()", "positive length"),
        ("Cron('daily')", "five fields"),
        ("Cron('* * * * *', 'Mars/Base')", "unknown timezone"),
        ("App().function(schedule=Period(days=1))(lambda x: x)", "give its parameters defaults"),
        ("App(secrets=Secret.from_dict())", "expected a list"),
        ("Secret.from_dict({'A=': 'b'})", "contains '='"),
        ("Image.debian_slim().add_local_file('a', 'b')", "absolute path"),
        ("enter(print)", "needs parentheses"),
        ("concurrent(max_inputs=0)", "invalid max_inputs"),
        ("asgi_app()(App().function()(print))", "put it below"),
        ("method()(asgi_app()(lambda: 0))", "cannot be combined"),
        ("App().cls()(type('C', (), {'size': parameter()}))(sise=1)", "it takes size"),
        ("App().cls()(type('C', (), {'f': concurrent(max_inputs=2)(lambda: 0)}))", "on the class"),
    ],
)
def test_a_wrong_declaration_is_explained(source, message):
    with pytest.raises(InvalidError, match=message):
        eval(source, dict(vars(atoll)))


@pytest.mark.parametrize(
    "source",
    [
        "from atoll.exception import SandboxFilesystemError as name; name()",
        "from atoll.scheduler_placement import SchedulerPlacement; SchedulerPlacement()",
        "atoll.Client.from_credentials('id', 'secret')",
    ],
)
def test_rarer_names_are_refused_when_used(source):
    with pytest.raises(UnsupportedError):
        exec(source)


@pytest.mark.parametrize("ignored", MODAL_WARNINGS)
def test_modals_warnings_can_be_filtered(ignored):
    names = [*MODAL_WARNINGS, "StaleDataWarning"]
    with warnings.catch_warnings(record=True) as shown:
        warnings.simplefilter("always")
        warnings.filterwarnings("ignore", category=getattr(atoll.exception, ignored))
        for name in names:
            warnings.warn(name, getattr(atoll.exception, name), stacklevel=1)
    assert [each.category.__name__ for each in shown] == [name for name in names if name != ignored]
