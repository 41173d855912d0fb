"""Functions for a user other than root. When the tests themselves run as such a user, every other test covers this."""

import os
import subprocess
import tempfile
from pathlib import Path

import httpx
import pytest

import atoll
from clusters import FUSE_FOR_ALL_USERS

pytestmark = pytest.mark.one_node

USER = 54321
PROGRAM = """
import io, os, sys
import atoll

app = atoll.App("unprivileged")
cache = atoll.NetworkFileSystem.from_name(sys.argv[1] + "-cache", create_if_missing=True)
data = atoll.Volume.from_name(sys.argv[1], create_if_missing=True)
with data.batch_upload() as batch:
    batch.put_file(io.BytesIO(b"uploaded"), "/folder/file")

@app.function(network_file_systems={"/root/cache": cache}, volumes={f"/{sys.argv[1]}/data": data})
def work(root):
    for path in (f"{root}/folder/file", "/root/cache/file", "local"):
        with open(path, "a") as file:
            file.write("+")
    data.commit()
    return os.getuid(), os.getcwd(), os.path.isfile("/etc/passwd"), os.access("/", os.W_OK)

image = atoll.Image.debian_slim().add_local_file("/etc/passwd", "/root/users").add_local_file("/etc/passwd", f"/{sys.argv[1]}/users")

@app.function(image=image, network_file_systems={"/root/cache": cache})
def look():
    return sorted(os.listdir()), os.listdir("cache"), os.listdir(f"/{sys.argv[1]}")

with app.run():
    print(*work.remote(f"/{sys.argv[1]}/data"))
    assert look.remote() == (["cache", "users"], ["file"], ["users"])
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="changing the user needs root")
@pytest.mark.long
def test_mount_paths_in_directories_that_the_user_cannot_write(cluster, name):
    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        os.chown(home, USER, USER)
        # The checkout and the virtual environment may be in root's home, so they are bound to places that the user can reach.
        visible = {"bin": Path(cluster.program).parent, "site": Path(httpx.__file__).parents[1], "sdk": Path(atoll.__file__).parents[1]}
        binds = "".join(f'mkdir {link}; mount --bind "${link}" {link}; ' for link in visible)
        script = f'set -e; {FUSE_FOR_ALL_USERS}{binds}exec "$@"'
        variables = {
            **{link: str(target) for link, target in visible.items()},
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": home,
            "XDG_RUNTIME_DIR": home,
            "PYTHONPATH": f"{home}/sdk:{home}/site",
            "ATOLL_BINARY": f"{home}/bin/{Path(cluster.program).name}",
            "ATOLL_ENDPOINT": cluster.nodes[0]["endpoints"]["http"],
            "ATOLL_TOKEN": cluster.token,
        }
        as_user = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "/usr/bin/python3", "-c", PROGRAM, name]
        command = ["unshare", "--mount", "sh", "-c", script, "sh", *as_user]
        result = subprocess.run(command, cwd=home, env=variables, capture_output=True, text=True, timeout=120)
        assert (result.returncode, result.stdout) == (0, f"{USER} {home} True False\n"), result.stderr
        assert Path(home, "local").read_text() == "+"
    assert b"".join(atoll.Volume.from_name(name).read_file("/folder/file")) == b"uploaded+"
    assert b"".join(atoll.NetworkFileSystem.from_name(f"{name}-cache").read_file("/file")) == b"+"
    assert not os.path.exists(f"/{name}")
