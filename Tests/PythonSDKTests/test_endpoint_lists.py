"""A client that is given several endpoints."""

import pickle
import socket
import time

import fsspec
import pytest

import atoll
from atoll._api.nodes import Node, Nodes
from atoll.exception import InvalidError, ServiceError


@pytest.fixture
def dead():
    """An address that refuses connections, and two that accept them and never answer."""
    with socket.socket() as refusing, socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        refusing.bind(("127.0.0.1", 0))
        yield [f"127.0.0.1:{each.getsockname()[1]}" for each in (refusing, one, other)]


@pytest.mark.long
def test_dead_endpoints_delay_only_the_first_call(cluster, dead, name):
    live = cluster.nodes[0]["endpoints"]["http"]
    client = atoll.Client(",".join([*dead, live]), cluster.token)
    began = time.monotonic()
    assert client.regions
    # A request to one hung node takes 5 s.
    assert time.monotonic() - began < 4.5
    assert client._transport.nodes.best() == pickle.loads(pickle.dumps(client))._transport.nodes.best() == live
    listed = client._child_variables(None)["ATOLL_ENDPOINT"].split(",")
    assert listed[0] == live and listed[-3:] == dead

    atoll.Volume.from_name(name, create_if_missing=True, client=client).hydrate()
    assert fsspec.filesystem("atoll", endpoint=f"{dead[0]}, {live}", token=cluster.token).ls(name) == []


def test_a_single_endpoint_stays_single_for_the_program(cluster):
    live = cluster.nodes[0]["endpoints"]["http"]
    assert atoll.Client(live, cluster.token)._child_variables(None)["ATOLL_ENDPOINT"] == live


def test_the_error_names_every_endpoint(dead):
    with pytest.raises(ServiceError, match=rf"{dead[0]} \(.*refused\), {dead[1]} \(no answer.*{dead[2]} \(no answer"):
        _ = atoll.Client(",".join(dead), "token", retry_for=0).regions


@pytest.mark.parametrize(("endpoint", "cause"), [("https://a:1,b:1", "mixes HTTPS and plain HTTP"), ("a:1,", "invalid endpoint ''")])
def test_an_invalid_list_is_refused(endpoint, cause):
    with pytest.raises(InvalidError, match=cause):
        atoll.Client(endpoint, "token")


def test_two_dead_endpoints_do_not_take_turns_forever():
    nodes = Nodes([Node("a:1", None), Node("b:1", None), Node("c:1", "here")], None)
    for address in ("a:1", "b:1"):
        assert nodes.best() == address
        nodes.failed(address)
        nodes.unreachable(address)
    assert nodes.best() == "c:1"
