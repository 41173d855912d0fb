"""A rename on a network file system has one winner, and a listing refreshes the names that a mount has cached."""

import os

import pytest

from descriptors import opened_files, outcome
from mounts import HOME, scaled

targets = pytest.mark.parametrize("target", ["cur/job", "new/claimed"])
open_or_not = pytest.mark.parametrize("is_open", [False, True], ids=["closed", "open"])


@pytest.fixture
def hosts(create):
    """The names and attributes of the second do not expire during a test. It has cached `new/job`."""
    share = create("nfs")
    first, second = share.mount(region=HOME), share.mount("--attribute-cache", 600, region=HOME)
    for name in ("new", "cur"):
        (first / name).mkdir()
    (first / "new/job").write_text("job")
    assert os.listdir(second / "new") == ["job"]
    (second / "new/job").stat()
    return first, second


@pytest.mark.long(target="cur/job", is_open=True)
@pytest.mark.long(target="new/claimed", is_open=False)
@targets
@open_or_not
def test_the_second_of_two_equal_renames_fails(hosts, target, is_open):
    winner, loser = hosts
    with opened_files() as open_file:
        file = open_file(loser / "new/job", os.O_RDONLY) if is_open else None
        os.rename(winner / "new/job", winner / target)
        assert outcome(os.rename, loser / "new/job", loser / target) == "ENOENT"
        assert not is_open or os.read(file, 10) == b"job"
    for host in hosts:
        assert (host / target).read_text() == "job" and "job" not in os.listdir(host / "new")


@pytest.mark.quick_cases(1)
@targets
@open_or_not
@pytest.mark.parametrize("call", ["stat", "open"])
def test_the_new_name_is_found_at_once(hosts, target, is_open, call):
    first, second = hosts
    with opened_files() as open_file:
        if is_open:
            open_file(second / "new/job", os.O_RDONLY)
        os.rename(first / "new/job", first / target)
        if call == "stat":
            assert (second / target).stat().st_size == 3
        assert (second / target).read_text() == "job"


@pytest.mark.long
def test_a_rename_between_hard_links_keeps_both(hosts):
    first, second = hosts
    os.link(first / "new/job", first / "cur/job")
    os.rename(second / "new/job", second / "cur/job")
    assert os.listdir(first / "new") == os.listdir(first / "cur") == ["job"]


@pytest.mark.parametrize("change", ["removed", "replaced"])
def test_a_stat_after_a_listing_does_not_find_the_old_file(hosts, change):
    """Repeated, because an asynchronous invalidation would sometimes be in time."""
    first, second = hosts
    for number in range(scaled(quick=10, long=100)):
        name = f"cur/{number}"
        (first / name).write_text("old")
        (second / name).stat()
        if change == "removed":
            (first / name).unlink()
        else:
            (first / "draft").write_text("newer")
            (first / "draft").rename(first / name)
        listed = os.listdir(second / "cur")
        size = outcome(os.path.getsize, second / name)
        assert (str(number) in listed, size) == ((False, "ENOENT") if change == "removed" else (True, len("newer")))
