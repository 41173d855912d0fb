"""Clients that create the same parent directories at once all succeed, as pods with one `subPath` must."""

from functools import partial

from mounts import together


def test_concurrent_directories_share_their_new_parents(create):
    nfs = create("nfs")

    def make(name):
        session = nfs.api("POST", f"{nfs.url}/sessions", json={}).json()["session"]
        for number in range(20):
            operation = {"op": "make_directory", "path": f"/{number}/shared/{name}", "parents": True}
            nfs.api("POST", f"/sessions/{session}/operations", json=operation)
        nfs.api("DELETE", f"/sessions/{session}")

    together(*(partial(make, name) for name in "abcd"))
    assert len(list(nfs.mount().glob("*/shared/*"))) == 20 * 4
