"""A pytest plugin for the two tiers of tests. ATOLL_TEST_LONG=1 selects the long tier, which runs everything.

The quick tier covers every feature and every kind of fault, with small counts. It deselects:

- a test or a `pytest.param` that is marked `long`;
- with `@pytest.mark.long(kind="nfs", size=[2, 3])`, the cases in which every named parameter has the value, or one in the list.
  A parametrized fixture counts as a parameter. A test may have several such marks.
"""

import os

# Read on import, before the suites remove the ATOLL_ variables.
LONG = os.environ.get("ATOLL_TEST_LONG") == "1"


def count(*, quick, long):
    return long if LONG else quick


def pytest_configure(config):
    config.addinivalue_line("markers", "long(**parameters): runs only with ATOLL_TEST_LONG=1")


def pytest_collection_modifyitems(config, items):
    if not LONG:
        config.hook.pytest_deselected(items=[item for item in items if _is_long(item)])
        items[:] = [item for item in items if not _is_long(item)]


def _is_long(item):
    def matches(name, values):
        return item.callspec.params[name] in (values if isinstance(values, list) else [values])

    return any(all(matches(*pair) for pair in mark.kwargs.items()) for mark in item.iter_markers("long"))
