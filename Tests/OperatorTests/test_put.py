"""`put` with several sources, and `put` and `run` by a user other than root."""

import os
import subprocess
import tempfile
import uuid
from pathlib import Path

import pytest

from clusters import FUSE_FOR_ALL_USERS
from deployments import Deployment
from runbooks import refusal

NOBODY = 65534
LOCAL = {"a.csv": "A", "b.csv": "B", "c.csv": "C", "tree/leaf": "leaf", "tree/sub/deep": "deep", "other/a.csv": "other"}
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="changing the user needs root")


@pytest.fixture(scope="module")
def single(tmp_path_factory, isolated_environment):
    deployment = Deployment(tmp_path_factory.mktemp("put"), 1)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


def write_files(directory):
    for name, content in LOCAL.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(content)


class Target:
    """A new file system, and a working directory with the files of LOCAL."""

    def __init__(self, deployment, kind, directory):
        self.deployment, self.kind, self.directory, self.name = deployment, kind, directory, uuid.uuid4().hex
        write_files(directory)
        deployment.cli(kind, "create", self.name)

    def put(self, *arguments):
        return self.deployment.cli(self.kind, "put", self.name, *arguments, cwd=self.directory)

    def refused(self, *arguments, code=2):
        return refusal(self.deployment, self.kind, "put", self.name, *arguments, code=code, cwd=self.directory)

    def stored(self):
        with tempfile.TemporaryDirectory() as copy:
            self.deployment.cli(self.kind, "get", self.name, "/", f"{copy}/root")
            root = Path(copy, "root")
            return {str(path.relative_to(root)): path.read_text() for path in root.rglob("*") if path.is_file()}

    def commits(self):
        return self.deployment.json("volume", "history", self.name)["versions"][0]["version"]


@pytest.fixture(params=["volume", "nfs"])
def target(request, single, tmp_path):
    return Target(single, request.param, tmp_path)


def test_several_sources_keep_their_names(target):
    target.put("a.csv", "tree/", "b.csv", "/new/")
    expected = {f"new/{name}": LOCAL[name] for name in ("a.csv", "b.csv", "tree/leaf", "tree/sub/deep")}
    assert target.stored() == expected
    assert target.kind == "nfs" or target.commits() == 1
    # A stored directory needs no slash.
    target.put("c.csv", "other", "/new")
    assert target.stored() == expected | {"new/c.csv": "C", "new/other/a.csv": "other"}


def test_invalid_sources_and_destinations_store_nothing(target):
    target.put("a.csv", "/file")
    assert "another source has the same name" in target.refused("a.csv", "other/a.csv", "/")
    for destination in ("/file", "/missing", "c.csv"):
        assert "the destination must be a directory" in target.refused("a.csv", "b.csv", destination)
    target.refused("a.csv", "b.csv", "/file/", code=1)
    assert "the standard input must be the only source" in target.refused("a.csv", "-", "/")
    assert "no such local file" in target.refused("a.csv", "tree", "gone", "/", code=1)
    assert "`*.csv /`" in target.refused("*.csv")
    assert target.stored() == {"file": "A"}


def test_a_glob_with_two_matches_replaces_nothing(target):
    target.put("b.csv")
    error = target.refused("a.csv", "b.csv")
    assert "b.csv is also a local file" in error
    assert "--force" in error
    assert target.stored() == {"b.csv": "B"}
    target.put("a.csv", "b.csv", "--force")
    assert target.stored() == {"b.csv": "A"}
    # A file that replaces its own stored copy is no mistake.
    target.put("b.csv", "b.csv", *(["--force"] if target.kind == "volume" else []))
    assert target.stored() == {"b.csv": "B"}


def test_one_existing_file_cancels_the_whole_commit_without_force(single, tmp_path):
    target = Target(single, "volume", tmp_path)
    target.put("other/a.csv")
    assert "--force" in target.refused("tree", "b.csv", "a.csv", "/")
    assert target.stored() == {"a.csv": "other"}
    target.put("tree", "b.csv", "a.csv", "/", "--force")
    assert target.stored() == {name: LOCAL[name] for name in ("a.csv", "b.csv", "tree/leaf", "tree/sub/deep")}
    assert target.commits() == 2


@pytest.fixture
def as_nobody(single):
    """Runs a script as another user, in a directory with the files of LOCAL, and returns its output."""
    program = Path(os.environ["ATOLL_BINARY"])
    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        write_files(Path(home))
        for name in ("run", "tmp"):
            Path(home, name).mkdir(mode=0o700)
        subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", home], check=True)
        variables = {
            "PATH": f"{home}/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": home,
            "TMPDIR": f"{home}/tmp",
            "XDG_RUNTIME_DIR": f"{home}/run",
            "ATOLL_ENDPOINT": single.nodes[0].address,
            "ATOLL_TOKEN": single.token,
        }

        def run(script):
            # The program may be in root's home, so it is bound to a place that the user can reach.
            setup = f'{FUSE_FOR_ALL_USERS}mkdir bin; touch bin/atoll; mount --bind "$0" bin/atoll; exec "$@"'
            as_user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "sh", "-ec", script]
            command = ["unshare", "--mount", "sh", "-ec", setup, program, *as_user]
            result = subprocess.run(command, cwd=home, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=180)
            assert result.returncode == 0, result.stdout + result.stderr
            return result.stdout

        yield run


@needs_root
def test_uploads_belong_to_the_user(as_nobody):
    # Staging needs a local cluster.
    owners = as_nobody("""
        unset ATOLL_ENDPOINT ATOLL_TOKEN
        trap 'atoll down >&2' EXIT
        {
            atoll up --detach --regions us-east-1
            for kind in volume nfs; do
                atoll $kind create my-$kind
                atoll $kind put my-$kind tree a.csv /made/on/the/way/
                echo piped | atoll $kind put my-$kind - /piped
            done
            atoll volume put my-volume tree b.csv /staged/ --stage
            atoll volume commit my-volume
        } >&2
        atoll run --mount "volume/my-volume:$PWD/volume" --mount "nfs/my-nfs:$PWD/nfs" -- find volume nfs -printf '%p %U:%G\\n'
    """)
    found = dict(line.split() for line in owners.splitlines())
    assert {"volume/staged/tree/sub/deep", "volume/staged/b.csv", "volume/piped", "nfs/made/on/the/way/tree/leaf"} <= found.keys()
    assert found == dict.fromkeys(found, f"{NOBODY}:{NOBODY}")


@needs_root
def test_the_user_mounts_at_a_missing_directory_below_the_root(single, as_nobody):
    point = f"/missing-{uuid.uuid4().hex}"
    output = as_nobody(f"""
        atoll volume create job >&2
        atoll volume put job a.csv >&2
        cut -d ' ' -f 1,3 /proc/self/mountinfo > mounts
        atoll run --mount volume/job:{point} -- sh -ec 'id -u; cat b.csv >> {point}/a.csv; cat {point}/a.csv > result; test ! -w /'
        cat result
        test ! -e {point}
        # Prints the new mounts. The namespace has copies of other tests' mounts, which can disappear at any time.
        cut -d ' ' -f 1,3 /proc/self/mountinfo | grep -vxFf mounts || true
        find tmp run -mindepth 1 ! -path run/atoll ! -path run/atoll/mounts
    """)
    assert output == f"{NOBODY}\nAB"
    assert single.cli("volume", "get", "job", "/a.csv", "-").stdout == "AB"
    assert not os.path.exists(point)
