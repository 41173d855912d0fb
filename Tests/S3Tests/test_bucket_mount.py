"""`CloudBucketMount`, with rclone and real servers."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

import httpx
import pytest

import atoll
from atoll.exception import AuthError, ExecutionError, InvalidError, NotFoundError, PermissionDeniedError, ServiceError
from clusters import FUSE_FOR_ALL_USERS, wait_for
from servers import MinIO, Proxy, tool
from tiers import count

pytestmark = pytest.mark.one_node

NOBODY = 65534
PROGRAM = """
import signal, sys, time
from pathlib import Path
import atoll

# A background job inherits an ignored SIGINT.
signal.signal(signal.SIGINT, signal.default_int_handler)
name, endpoint, path, seconds = sys.argv[1:]
app = atoll.App()
bucket = atoll.CloudBucketMount(name, endpoint, secret=atoll.Secret.from_name("aws", required_keys=["AWS_ACCESS_KEY_ID"]))

@app.function(volumes={f"{path}/bucket": bucket, f"{path}/volume": atoll.Volume.from_name(name, create_if_missing=True)})
def work():
    Path(path, "bucket/file").write_text("data")
    print("written", flush=True)
    time.sleep(int(seconds))

with app.run():
    work.remote()
    sys.stdin.read()
"""


def mount(server, bucket, variables=None, **options):
    options = {"secret": atoll.Secret.from_dict(server.variables | (variables or {})), **options}
    return atoll.CloudBucketMount(bucket, server.endpoint, **options)


def content(server, bucket, key):
    return server.client.get_object(Bucket=bucket, Key=key)["Body"].read()


def processes_with(file, text):
    """The ids of the processes that have `text` in /proc/PID/`file`."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if text.encode() in (process / file).read_bytes():
                found.append(int(process.name))
    return found


@pytest.fixture
def bucket(minio):
    return minio.make_bucket()


@pytest.fixture
def path(tmp_path):
    return tmp_path / "mount"


@pytest.fixture
def worker(cluster):
    """Returns a function that runs its argument in a worker with the given mounts."""
    app = atoll.App()
    function = app.function(max_containers=1, timeout=120)(lambda action: action())
    with app.run(client=cluster.client()):
        yield lambda volumes: function.with_options(volumes=volumes).remote


@pytest.mark.parametrize("kind", ["minio", "garage"])
@pytest.mark.long(kind="garage")
def test_files_are_in_the_bucket_when_the_call_returns(request, kind, worker, path):
    server = request.getfixturevalue(kind)
    bucket, large = server.make_bucket(), os.urandom(6 << 20)
    for key in ("appended", "removed"):
        server.client.put_object(Bucket=bucket, Key=key, Body=large)
    call = worker({path: mount(server, bucket)})

    def write():
        subprocess.run("mkdir a; (/bin/echo 1; /bin/echo 2) >new; mv new 'a/é +'; touch empty; rm removed", shell=True, cwd=path)
        with zipfile.ZipFile(path / "seeks.zip", "w") as archive:
            archive.writestr("name", "text")
        with open(path / "appended", "ab") as file:
            file.write(b"+")

    call(write)
    assert set(server.objects(bucket)) == {"a/é +", "appended", "empty", "seeks.zip"}
    assert content(server, bucket, "a/é +") == b"1\n2\n"
    assert content(server, bucket, "appended") == large + b"+"
    rclone = set()
    for number in range(count(quick=3, long=20)):
        call(lambda number=number: (path / "counter").write_text(str(number)))
        assert int(content(server, bucket, "counter")) == number
        rclone.update(processes_with("cmdline", f":s3:{bucket}"))
    assert len(rclone) == 1


@pytest.mark.long
def test_each_call_sees_the_writes_of_another_worker(minio, bucket, worker, path):
    first, second = (worker({path: mount(minio, bucket, force_path_style=style)}) for style in (False, True))
    first(lambda: ((path / "a/empty").mkdir(parents=True), (path / "a/file").write_text("one"), os.listdir(path / "a")))
    assert second(lambda: (path / "a/file").read_text()) == "one"
    second(lambda: [(path / name).write_text("two") for name in ("a/file", "a/new", "new")])
    assert first(lambda: [(path / name).read_text() for name in ("a/file", "a/new", "new")]) == ["two"] * 3
    assert not os.path.ismount(path)


@pytest.mark.long
def test_exit_hooks_upload_and_concurrent_calls_read(cluster, minio, bucket, path):
    app = atoll.App()

    @app.cls(volumes={path: mount(minio, bucket)}, single_use_containers=True)
    class Writer:
        work = atoll.method()(lambda self: None)
        save = atoll.exit()(lambda self: (path / "file").write_text("saved"))

    read = app.function(volumes={path: mount(minio, bucket, read_only=True)})(lambda name: (path / name).read_text())
    with app.run(client=cluster.client()):
        Writer().work.remote()
        assert list(read.with_concurrency(max_inputs=4).map(["file"] * 4)) == ["saved"] * 4


def test_file_stays_open_for_reading_between_calls(minio, bucket, worker, path):
    minio.client.put_object(Bucket=bucket, Key="model", Body=b"data")
    call = worker({path: mount(minio, bucket)})
    descriptor, _ = call(lambda: (os.open(path / "model", os.O_RDONLY), (path / "empty").mkdir()))
    minio.client.put_object(Bucket=bucket, Key="new", Body=b"")
    assert call(lambda: (os.read(descriptor, 4), (path / "new").exists())) == (b"data", True)


@pytest.mark.long
def test_two_prefixes_beside_a_volume(cluster, minio, bucket, worker, path, name):
    minio.client.put_object(Bucket=bucket, Key="in/file", Body=b"data")
    volume = atoll.Volume.from_name(name, create_if_missing=True, client=cluster.client())
    source, target = mount(minio, bucket, key_prefix="in/", read_only=True), mount(minio, bucket, key_prefix="out/a b/")
    call = worker({path / "in": source, path / "out": target, path / "volume": volume})

    def copy():
        shutil.copy(path / "in/file", path / "volume")
        shutil.copy2(path / "volume/file", path / "out")
        volume.commit()
        (path / "in/other").touch()

    with pytest.raises(OSError, match="Read-only"):
        call(copy)
    assert minio.objects(bucket) == {"in/file": 4, "out/a b/file": 4}
    assert b"".join(volume.read_file("file")) == b"data"


@pytest.mark.long
def test_anonymous_mount_ignores_the_environment_and_reports_a_denied_upload(minio, bucket, worker, path, monkeypatch):
    for name, value in (minio.variables | {"RCLONE_DRY_RUN": "true"}).items():
        monkeypatch.setenv(name, value)
    call = worker({path: mount(minio, bucket, secret=None)})
    with pytest.raises(PermissionDeniedError, match="cannot mount"):
        call(lambda: None)
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    rule = {"Effect": "Allow", "Principal": "*", "Action": ["s3:ListBucket", "s3:GetObject"], "Resource": resources}
    minio.client.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [rule]}))
    with pytest.raises(PermissionDeniedError, match=f"cannot upload {path}/file"):
        call(lambda: (path / "file").write_text("data"))
    assert call(lambda: os.listdir(path)) == []


def test_file_left_open_and_killed_rclone_are_errors(minio, bucket, worker, path):
    call = worker({path: mount(minio, bucket)})
    with pytest.raises(ExecutionError, match="still open"):
        call(lambda: ((path / "closed").touch(), os.write(os.open(path / "open", os.O_CREAT | os.O_WRONLY), b"data")))
    parent = call(os.getpid)
    (rclone,) = processes_with("status", f"PPid:\t{parent}\n")
    with pytest.raises(ExecutionError, match="may be lost"):
        call(lambda: os.kill(rclone, signal.SIGKILL))
    assert call(lambda: os.listdir(path)) == ["closed"]


def test_the_control_socket_allows_every_command_but_no_other_user(minio, bucket, worker, path):
    parent = worker({path: mount(minio, bucket)})(os.getpid)
    (rclone,) = processes_with("status", f"PPid:\t{parent}\n")
    assert os.stat(f"/proc/{rclone}/cwd").st_mode & 0o777 == 0o700
    with httpx.Client(transport=httpx.HTTPTransport(uds=f"/proc/{rclone}/cwd/control"), trust_env=False) as control:
        # Every version restricts this command as 1.74 and later restrict vfs/forget.
        assert control.post("http://localhost/rc/noopauth", json={}).status_code == 200


def test_failed_flush_does_not_hide_the_exception_of_the_function(minio, bucket, worker, path):
    with pytest.raises(ZeroDivisionError):
        worker({path: mount(minio, bucket)})(lambda: os.write(os.open(path / "open", os.O_CREAT | os.O_WRONLY), b"data") / 0)


@pytest.mark.long
def test_private_certificate_authority(cluster, minio, bucket, worker, path, tmp_path):
    cluster.cli("ca", "init", tmp_path / "ca")
    cluster.cli("ca", "issue", tmp_path / "ca", tmp_path / "tls", "--node", "1", "--host", "127.0.0.1")
    minio.client.put_object(Bucket=bucket, Key="file", Body=b"")
    secret = atoll.Secret.from_dict(minio.variables | {"AWS_CA_BUNDLE": str(tmp_path / "ca/ca.pem")})
    with Proxy(minio, tls=(tmp_path / "tls/node.pem", tmp_path / "tls/node-key.pem")) as proxy:
        assert worker({path: atoll.CloudBucketMount(bucket, proxy.endpoint, secret=secret)})(lambda: os.listdir(path)) == ["file"]


@pytest.mark.long
def test_unreachable_endpoint(worker, path, tmp_path):
    with MinIO(tmp_path / "minio") as server:
        call = worker({path: mount(server, server.make_bucket())})
        server.stop()
        with pytest.raises(ServiceError, match=f"cannot mount.*unreachable.*{server.address}"):
            call(lambda: None)
        server.start()
        pid = server.process.pid

        def write():
            with open(path / "file", "w"):
                os.kill(pid, signal.SIGKILL)

        with pytest.raises(ServiceError, match="cannot upload"):
            call(write)


@pytest.mark.parametrize(
    ("suffix", "variables", "error", "message"),
    [
        ("", {"AWS_SECRET_ACCESS_KEY": "wrong"}, AuthError, "key was rejected"),
        ("", {"AWS_SECRET_ACCESS_KEY": None}, InvalidError, "set AWS_SECRET_ACCESS_KEY"),
        ("", {"AWS_REGION": "eu-west-1"}, InvalidError, "region is wrong"),
        ("-missing", {}, NotFoundError, "does not exist"),
    ],
)
@pytest.mark.long
def test_mount_errors(minio, bucket, worker, path, suffix, variables, error, message):
    with pytest.raises(error, match=message):
        worker({path: mount(minio, bucket + suffix, variables)})(lambda: None)


def test_errors_and_repr_omit_credentials(garage, worker, path):
    source = mount(garage, "bucket", {"AWS_ACCESS_KEY_ID": "GKunknown"})
    with pytest.raises(PermissionDeniedError) as raised:
        worker({path: source})(lambda: None)
    assert not any(key in f"{raised.value} {source!r}" for key in ("GKunknown", garage.secret_access_key))


def test_missing_or_old_rclone(minio, bucket, worker, path, tmp_path, monkeypatch):
    for program in ("unshare", "setpriv"):
        (tmp_path / program).symlink_to(shutil.which(program))
    monkeypatch.setenv("PATH", str(tmp_path))
    call = worker({path: mount(minio, bucket)})
    with pytest.raises(ExecutionError, match="not on PATH; install rclone"):
        call(lambda: None)
    (tmp_path / "rclone").touch(0o755)
    (tmp_path / "rclone").write_text("#!/bin/sh\necho rclone v1.60.1-DEV\n")
    with pytest.raises(ExecutionError, match="too old"):
        call(lambda: None)


@pytest.mark.parametrize(
    ("argument", "value"),
    [
        ("bucket_name", "s3://bucket"),
        ("bucket_endpoint_url", "http://user:password@127.0.0.1"),
        ("key_prefix", "no-slash"),
        ("key_prefix", "../other/"),
        ("secret", {"key": "password"}),
        ("requester_pays", True),
    ],
)
def test_invalid_arguments(argument, value):
    with pytest.raises(InvalidError, match=argument) as raised:
        atoll.CloudBucketMount(**{"bucket_name": "bucket", argument: value})
    assert "password" not in str(raised.value)


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("ending", [None, signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left(cluster, minio, bucket, path, tmp_path, ending):
    command = [sys.executable, "-c", PROGRAM, bucket, minio.endpoint, path, "120" if ending else "0"]
    variables = cluster.variables | minio.variables | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        assert program.stdout.readline() == "written\n"
        assert processes_with("cmdline", f":s3:{bucket}") and processes_with("mountinfo", str(path))
        assert not processes_with("cmdline", minio.secret_access_key)
        if ending:
            program.send_signal(ending)
        program.communicate(timeout=100)
    assert ending or program.returncode == 0
    wait_for(lambda: not (processes_with("cmdline", f":s3:{bucket}") or processes_with("mountinfo", str(path)) or os.listdir(tmp_path)))


@pytest.mark.skipif(os.geteuid() != 0, reason="changing the user needs root")
@pytest.mark.long
def test_unprivileged_user_mounts_below_the_root_directory(cluster, minio, bucket):
    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        os.chown(home, NOBODY, NOBODY)
        shutil.copy(tool("rclone"), home)
        # These may be in root's home, so they are bound to places that the user can reach.
        visible = {"bin": Path(cluster.program).parent, "site": Path(httpx.__file__).parents[1], "sdk": Path(atoll.__file__).parents[1]}
        binds = "".join(f'mkdir {link}; mount --bind "${link}" {link}; ' for link in visible)
        script = f'set -e; {FUSE_FOR_ALL_USERS}{binds}exec "$@"'
        variables = {
            **visible,
            **minio.variables,
            "PATH": f"{home}:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": home,
            "XDG_RUNTIME_DIR": home,
            "PYTHONPATH": f"{home}/sdk:{home}/site",
            "ATOLL_BINARY": f"{home}/bin/{Path(cluster.program).name}",
            "ATOLL_ENDPOINT": cluster.nodes[0]["endpoints"]["http"],
            "ATOLL_TOKEN": cluster.token,
        }
        as_user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "/usr/bin/python3", "-c", PROGRAM]
        command = ["unshare", "--mount", "sh", "-c", script, "sh", *as_user, bucket, minio.endpoint, f"/{bucket}", "0"]
        subprocess.run(command, cwd=home, env=variables, stdin=subprocess.DEVNULL, check=True, timeout=120)
    assert minio.objects(bucket) == {"file": 4}
