"""What a declaration means, as far as that can be computed without a server. It works with `modal` and with `atoll`.

As a script, it prints the answers of `modal` as JSON.
"""

import itertools
import json
from pathlib import Path

NAMES = ["a", "a.py", "b.log", "ab", "#a#", "*"]
PATHS = ["/".join(parts) for depth in (1, 2, 3) for parts in itertools.product(NAMES, repeat=depth)] + [".", "a/../ab"]
PIECES = ["a", "b", "*", "**", "?", "/", ".py", ".log", "[ab]", "[^a]", "[!a]", r"\*", "#"]


def patterns():
    single = ["".join(parts) for length in (1, 2, 3) for parts in itertools.product(PIECES, repeat=length)]
    yield from ([pattern] for pattern in single)
    yield from (["**", f"{mark}{pattern}"] for mark in ("!", "! ", "/!", "!./", "!x/../") for pattern in ("a", "a/*.py", "**/ab", "/a/"))
    yield from (["!"], ["[a"], ["", "  a  "], ["a", "!a/a", "a/a/ab"])


def ignored(sdk, lines):
    try:
        matcher = sdk.FilePatternMatcher(*lines)
        return "".join("01"[matcher(Path(path))] for path in PATHS)
    except ValueError:
        return "invalid"


def classes(sdk):
    """Each pair of a base and a subclass that define `load`, beside two other hooks. A member returns its own name."""
    decorators = {"plain": lambda f: f, "snap": sdk.enter(snap=True), "enter": sdk.enter(), "exit": sdk.exit(), "method": sdk.method()}

    def member(kind, label):
        def function(self):
            return label

        return decorators[kind](function)

    for first, second in itertools.product(decorators, repeat=2):
        base = type("Base", (), {"load": member(first, "base"), "after": member("enter", "after")})
        yield f"{first} {second}", type("Sub", (base,), {"before": member("enter", "before"), "load": member(second, "sub")})


def overrides(sdk):
    """Each sequence of two `with_options` calls. A setting is named by its mount path or its variable."""
    volume, bucket = sdk.Volume.from_name, sdk.CloudBucketMount

    def choices(n):
        return {
            "volume": {"volumes": {f"/v{n}": volume(f"v{n}")}},
            "bucket": {"volumes": {f"/b{n}": bucket(f"b{n}")}},
            "both": {"volumes": {f"/v{n}": volume(f"v{n}"), f"/b{n}": bucket(f"b{n}")}},
            "secret": {"secrets": [sdk.Secret.from_dict({f"S{n}": "secret", "X": f"secret {n}"})]},
            "env": {"env": {f"E{n}": "env", "X": f"env {n}"}},
            "all": {"env": {"X": f"env {n}"}, "secrets": [sdk.Secret.from_dict({"X": f"secret {n}", f"S{n}": "secret"})]},
            "empty": {"volumes": {}, "secrets": [], "env": {}},
        }

    for (first, one), (second, two) in itertools.product(choices(1).items(), choices(2).items()):
        yield f"{first} {second}", one, two


def answers_of_modal():
    import modal
    from modal._function_variants import _FunctionOptions
    from modal._partial_function import _find_callables_for_obj, _PartialFunctionFlags
    from modal._utils.async_utils import synchronizer

    def members(cls):
        flags = _PartialFunctionFlags
        kinds = [flags.ENTER_PRE_SNAPSHOT, flags.ENTER_POST_SNAPSHOT, flags.EXIT, flags.interface_flags()]
        return [[call() for call in _find_callables_for_obj(cls(), kind).values()] for kind in kinds]

    def merged(one, two):
        first, second = (_FunctionOptions.new(**synchronizer._translate_in(each)) for each in (one, two))
        options = first.merge_options(second)
        variables = {key: value for secret in options.secrets for key, value in secret._load_env_dict().items()}
        return [sorted(path for path, _ in (*options.validated_volumes, *options.cloud_bucket_mounts)), variables]

    return {
        "patterns": [ignored(modal, lines) for lines in patterns()],
        "classes": {name: members(cls) for name, cls in classes(modal)},
        "overrides": {name: merged(one, two) for name, one, two in overrides(modal)},
    }


if __name__ == "__main__":
    print(json.dumps(answers_of_modal()))
