"""Where the SDK accepts Modal's syntax, it has Modal's meaning. The long tier asks the `modal` package. Nothing here needs a cluster."""

import json
import os
import subprocess
import sys

import meanings
import pytest

import atoll
from atoll import secret


@pytest.fixture(scope="module")
def expected(tmp_path_factory):
    packages = tmp_path_factory.mktemp("modal")
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target", packages, "modal==1.7.1"], check=True)
    variables = {"PATH": os.environ["PATH"], "HOME": str(packages), "PYTHONPATH": str(packages)}
    return json.loads(subprocess.check_output([sys.executable, meanings.__file__], env=variables))


def members(raw):
    instance = atoll.App().cls()(raw)()
    instance._enter(print)
    hooks = [[hook() for hook in instance._hooks(role)] for role in ("snap", "enter", "exit")]
    return [*hooks, [method.local() for method in instance._cls._declared_methods()]]


def merged(one, two):
    """The first settings are the function's own, which an override replaces as it replaces an earlier override."""
    app, results = atoll.App(), []
    for function in (app.function(**one)(print), app.function()(print).with_options(**one)):
        options = function.with_options(**two)._options
        results.append([sorted([*options.mounts, *options.buckets]), secret._variables(options.secrets) | dict(options.env)])
    assert results[0] == results[1]
    return results[0]


@pytest.mark.long
def test_patterns_match_as_in_modal(expected):
    pairs = zip(meanings.patterns(), expected["patterns"], strict=True)
    assert [lines for lines, answer in pairs if meanings.ignored(atoll, lines) != answer] == []


@pytest.mark.long
def test_classes_inherit_as_in_modal(expected):
    assert {name: members(raw) for name, raw in meanings.classes(atoll)} == expected["classes"]


@pytest.mark.long
def test_options_are_overridden_as_in_modal(expected):
    assert {name: merged(one, two) for name, one, two in meanings.overrides(atoll)} == expected["overrides"]


@pytest.mark.parametrize(
    ("pattern", "path", "is_ignored"),
    [
        ("**.log", "a/b.log", True),
        ("a/**b", "a/ab", False),
        (r"\*", "a", False),
        (r"\*", "*", True),
        ("[!a]", "a", True),
        ("*", ".", False),
    ],
)
def test_patterns(pattern, path, is_ignored):
    assert atoll.FilePatternMatcher(pattern)(path) == is_ignored


def test_an_override_without_the_decorator_leaves_the_inherited_member():
    raws = dict(meanings.classes(atoll))
    assert members(raws["enter plain"]) == [[], ["base", "after", "before"], [], []]
    assert members(raws["enter enter"]) == [[], ["sub", "after", "before"], [], []]
    assert members(raws["method exit"]) == [[], ["after", "before"], ["sub"], ["base"]]


def test_with_options_replaces_each_kind_of_setting():
    results = {name: merged(one, two) for name, one, two in meanings.overrides(atoll)}
    assert results["both volume"] == [["/b1", "/v2"], {}] and results["both bucket"] == [["/b2", "/v1"], {}]
    assert results["env secret"] == [[], {"S2": "secret", "X": "secret 2"}] and results["secret env"] == [[], {"E2": "env", "X": "env 2"}]
    assert results["all empty"] == [[], {"S1": "secret", "X": "env 1"}]
