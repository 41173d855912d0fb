"""A region that is cut off serves its own replica, and every interface says so."""

import warnings

import boto3
import fsspec
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

import atoll
import atoll.fsspec
from atoll.exception import StaleDataWarning
from clusters import REGIONS, running_cluster, wait_for
from conftest import make_default
from http_api import API
from storage import paths, put, read

HOME, _, FAR = REGIONS
HEADER = "atoll-may-be-stale"


def s3_client(cluster, address):
    key = cluster.json("token", "create", "reader", "--s3")
    return boto3.Session(key["access_key_id"], key["secret_access_key"], region_name="us-east-1").client(
        "s3", endpoint_url="http://" + address.removeprefix("http://"), config=Config(proxies={}, s3={"addressing_style": "path"})
    )


def s3_signs(s3):
    """The header of an old object, a listing and a newer object."""
    responses = [s3.head_object(Bucket="data", Key="old"), s3.list_objects_v2(Bucket="data")]
    try:
        responses.append(s3.head_object(Bucket="data", Key="new"))
    except ClientError as error:
        responses.append(error.response)
    return [response["ResponseMetadata"]["HTTPHeaders"].get(HEADER) for response in responses]


def http_signs(api, url):
    return [api.http.get(url + path).headers.get(HEADER) for path in ("/files/old", "/files/", "/tree/", "/files/new")]


def test_a_cut_off_region_marks_what_it_serves(tmp_path, monkeypatch):
    with running_cluster(tmp_path / "cluster") as cluster, warnings.catch_warnings():
        warnings.simplefilter("error", StaleDataWarning)
        make_default(cluster, monkeypatch)
        monkeypatch.setenv("ATOLL_REGION", FAR)
        home = atoll.Volume.from_name("data", create_if_missing=True, client=cluster.client(region=HOME))
        first = put(home, {"old": b"1"}, wait="all")
        far, url = atoll.Volume.from_name("data").hydrate(), f"/filesystems/{home.object_id}"
        files = fsspec.filesystem("atoll", skip_instance_cache=True)
        [endpoints] = [node["endpoints"] for node in cluster.nodes if node["region"] == FAR]
        api, s3 = API(endpoints["http"].removeprefix("http://"), cluster.token), s3_client(cluster, endpoints["s3"])

        def is_marked(point):
            return cluster.json("volume", "status", point)["session"].get("may_be_stale", False)

        with far.mount(tmp_path / "plain") as plain, far.mount(tmp_path / "follower", follow=True) as follower:
            assert (read(far, "old"), files.cat("data/old")) == (b"1", b"1")
            far.reload(mode="local")
            assert {*http_signs(api, url), *s3_signs(s3)} == {None}
            assert not is_marked(plain) and not is_marked(follower)

            cluster.cli("fault", "isolate", FAR)
            wait_for(lambda: api.http.get(f"{url}/files/old").headers.get(HEADER))
            put(home, {"new": b"2"})
            assert {*http_signs(api, url), *s3_signs(s3)} == {"true"}
            assert read(far.at(first), "old") == b"1"
            for call in (lambda: read(far, "old"), lambda: paths(far), lambda: files.exists("data/new")):
                with pytest.warns(StaleDataWarning) as caught:
                    call()
                assert caught[0].category is StaleDataWarning
            with pytest.warns(StaleDataWarning), pytest.raises(FileNotFoundError):
                read(far, "new")
            wait_for(lambda: is_marked(follower))
            assert "may be out of date" in cluster.cli("volume", "status", plain).stdout
            with pytest.warns(StaleDataWarning, match=plain) as caught:
                atoll.VolumeMount(plain).reload(mode="local")
            assert caught[0].filename == __file__

            cluster.cli("fault", "heal")
            wait_for(lambda: (tmp_path / "follower/new").exists() and not is_marked(follower))
            assert read(far, "new") == b"2"
            assert {*http_signs(api, url), *s3_signs(s3)} == {None}
