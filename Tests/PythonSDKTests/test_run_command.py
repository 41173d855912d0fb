"""`python -m atoll run`."""

import pytest

pytestmark = pytest.mark.one_node

PROGRAM = '''
from pathlib import Path
import atoll

app = atoll.App("greeter")

@app.function()
def divide(a: int, b: int = 1):
    return a // b

@app.local_entrypoint()
def main(user_name: str, times: int = 1, loud: bool = False, out: Path | None = None):
    """Greets somebody."""
    print(user_name, times, loud, repr(out), app.app_id[:3], divide.remote(6, times))
'''


@pytest.fixture
def run(cluster, tmp_path):
    def run(*arguments, source=PROGRAM):
        (tmp_path / "my-app.py").write_text(source)
        return cluster.python("-m", "atoll", "run", *arguments, cwd=tmp_path)

    return run


@pytest.mark.long
def test_parameters_become_options(run):
    result = run("my-app.py", "--user-name", "x", "--times", "2", "--loud", "--out", "o")
    assert (result.returncode, result.stdout) == (0, "x 2 True PosixPath('o') ap- 3\n"), result.stderr
    assert "app greeter is running as ap-" in result.stderr
    assert "Greets somebody." in run("my-app.py", "--help").stdout


@pytest.mark.long
def test_a_named_function_runs_in_a_worker(run):
    result = run("--quiet", "my-app.py::divide", "--a", "8", "--b", "2")
    assert (result.returncode, result.stdout, result.stderr) == (0, "4\n", "")


@pytest.mark.long
def test_an_exception_prints_its_traceback(run):
    result = run("-q", "my-app.py::divide", "--a", "1", "--b", "0")
    assert result.returncode == 1
    assert 'my-app.py", line 9, in divide\n    return a // b\n' in result.stderr and "ZeroDivisionError" in result.stderr
    assert "_cli.py" not in result.stderr


@pytest.mark.parametrize(("statement", "status"), [("raise SystemExit(7)", 7), ("raise KeyboardInterrupt", 130)])
@pytest.mark.long
def test_exit_status_of_an_asynchronous_entrypoint(run, statement, status):
    source = f"import atoll\napp = atoll.App()\n@app.local_entrypoint()\nasync def main():\n    {statement}\n"
    assert run("my-app.py", source=source).returncode == status


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize(
    ("arguments", "source", "status", "message"),
    [
        (["missing.py"], "", 2, "missing.py is not a Python file"),
        (["my-app.py"], "", 2, "has no @app.local_entrypoint()"),
        (["my-app.py"], "def (", 1, "SyntaxError"),
        (["my-app.py"], PROGRAM, 2, "required: --user-name"),
        (["my-app.py::other"], PROGRAM, 2, "no entrypoint or function 'other'; it has divide, main"),
        (["--env", "absent", "my-app.py::divide", "--a", "1"], PROGRAM, 1, "absent"),
    ],
    ids=["no file", "no app", "syntax", "option", "name", "environment"],
)
def test_errors(run, arguments, source, status, message):
    result = run(*arguments, source=source)
    assert result.returncode == status and message in result.stderr and "Traceback" not in result.stderr, result.stderr
