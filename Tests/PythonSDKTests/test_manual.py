"""Runs the Python blocks of the manual. A comment after `print(...)` is the line that it must print."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("page", ["README.md", "docs/reference/python-collections.md"])
def test_page_prints_what_it_says(cluster, name, tmp_path, page):
    program = "\n".join(re.findall(r"^```python\n(.*?)^```$", (ROOT / page).read_text(), re.DOTALL | re.MULTILINE))
    expected = re.findall(r"^ *print\(.*\)  # (.*)$", program, re.MULTILINE)
    assert expected, f"{page} states no result"
    # The import registers atoll:// even if the package is on the path without being installed.
    program = f"import atoll.fsspec\n{program}"
    # The pages' mount points move into this test's directory, and their names into an environment of its own.
    (tmp_path / "page.py").write_text(program.replace('"/tmp/', f'"{tmp_path}/'))
    cluster.cli("environment", "create", name)

    result = cluster.python("page.py", cwd=tmp_path, env={**cluster.variables, "ATOLL_ENVIRONMENT": name})

    assert result.returncode == 0, result.stderr
    assert result.stdout.splitlines() == expected
    assert "deprecated" not in result.stderr


def test_the_python_guide_prints_exactly_what_it_shows(cluster, name, tmp_path):
    """The docs check accepts any numbers in the output; this test does not."""
    guide = (ROOT / "docs/guides/python.md").read_text()
    examples = re.findall(r"^```python\n([^`]*)^```\n\n```text\n([^`]*)^```$", guide, re.MULTILINE)
    assert examples and len(examples) == guide.count("```python")
    # The import registers atoll:// even if the package is on the path without being installed.
    (tmp_path / "page.py").write_text("import atoll.fsspec\n" + "".join(program for program, _ in examples))
    cluster.cli("environment", "create", name)

    result = cluster.python("page.py", cwd=tmp_path, env={**cluster.variables, "ATOLL_ENVIRONMENT": name})

    assert result.returncode == 0, result.stderr
    assert result.stdout == "".join(output for _, output in examples)
    assert "deprecated" not in result.stderr


def test_the_migration_guide_shows_the_patches_that_it_applies():
    guide = (ROOT / "docs/guides/migrate.md").read_text()
    shown = re.findall(r"^patch < (\S+)\n```\n\n```diff\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)
    assert shown and dict(shown) == {patch.name: patch.read_text() for patch in (ROOT / "docs/examples").glob("*.patch")}
