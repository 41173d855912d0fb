"""A pytest plugin for the two tiers of tests. ATOLL_TEST_LONG=1 selects the long tier, which runs everything.

The quick tier leaves out large counts, most cases of slow matrices, and slow scenarios. It deselects:

- a test or a `pytest.param` that is marked `long`;
- with `@pytest.mark.long(kind="nfs", size=[2, 3])`, the cases in which every named parameter has the value, or one in the list.
  A parametrized fixture counts as a parameter. A test may have several such marks;
- with `@pytest.mark.quick_cases(2)`, all but the first two of a test's remaining cases.
"""

import collections
import os

# Read on import, before the suites remove the ATOLL_ variables.
LONG = os.environ.get("ATOLL_TEST_LONG") == "1"


def count(*, quick, long):
    return long if LONG else quick


def pytest_configure(config):
    config.addinivalue_line("markers", "long(**parameters): runs only with ATOLL_TEST_LONG=1")
    config.addinivalue_line("markers", "quick_cases(count): the further cases run only with ATOLL_TEST_LONG=1")


def pytest_collection_modifyitems(config, items):
    if LONG:
        return
    seen = collections.Counter()

    def is_surplus(item):
        test = item.nodeid.partition("[")[0]
        seen[test] += 1
        return any(seen[test] > mark.args[0] for mark in item.iter_markers("quick_cases"))

    deselected = dict.fromkeys(item for item in items if _is_long(item) or is_surplus(item))
    config.hook.pytest_deselected(items=list(deselected))
    items[:] = [item for item in items if item not in deselected]


def _is_long(item):
    def matches(name, values):
        return item.callspec.params[name] in (values if isinstance(values, list) else [values])

    return any(all(matches(*pair) for pair in mark.kwargs.items()) for mark in item.iter_markers("long"))
