"""Shows that each documentation check passes on good input and fails on bad input. Needs no build: `atoll` is a stub."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import cli_reference
import output_shape
import run_start


class ToolTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name: str, text: str) -> Path:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
        return path

    def stub(self, body: str) -> None:
        self.write("atoll", f"#!/bin/sh\n{body}\n").chmod(0o755)

    def expect(self, status: int, message: str, tool: str, *arguments: str) -> str:
        command = [sys.executable, str(Path(__file__).resolve().with_name(tool)), *arguments]
        result = subprocess.run(command, cwd=self.root, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(result.returncode, status, result.stdout + result.stderr)
        self.assertIn(message, result.stdout + result.stderr)
        return result.stdout + result.stderr


class LinkTests(ToolTest):
    def setUp(self) -> None:
        super().setUp()
        self.write("docs/a.md", "# A\n\n## The `df` command, v1.0\n\n## Twice\n\n## Twice\n\n```sh\n# Comment\n```\n")

    def test_valid_links_pass(self) -> None:
        self.write("README.md", "# R\n[a](docs/a.md#the-df-command-v10) [b](docs/a.md#twice-1) [c](#r) [d](https://example.org)")
        self.write("docs/b.md", "`[x](gone.md)`\n\n```\n[x](gone.md)\n```\n")
        self.write("Sources/A.swift", "// See docs/a.md#twice.")
        self.expect(0, "broken links: 0", "check_links.py")

    def test_broken_links_fail(self) -> None:
        for text, message in (
            ("\n[two\nlines](gone.md)", "b.md:3: gone.md: no such file"),
            ("![picture](gone.svg)", "no such file"),
            ('<img src="gone.svg">', "no such file"),
            ("[label]: gone.md", "no such file"),
            ("[`x`](a.md#comment)", "no such heading"),
            ("[x](#gone)", "no such heading"),
            ("[x](../..)", "outside the repository"),
            ("```\n[x](gone.md)", "never closed"),
        ):
            with self.subTest(text):
                self.write("docs/b.md", text)
                self.expect(1, message, "check_links.py")

    def test_broken_references_in_code_fail(self) -> None:
        self.write("Sources/A.swift", "// See docs/gone.md.")
        self.write("Makefile", "# docs/a.md#gone")
        self.expect(1, "broken links: 2", "check_links.py")


class LengthTests(ToolTest):
    def setUp(self) -> None:
        super().setUp()
        self.write("docs/start.md", "word\n" * 1_000)
        self.write("docs/guides/a.md", "word  " * 20_000)
        self.write("docs/concepts/b.md", "word " * 7_000)
        self.write("docs/reference/c.md", "word " * 20_000)
        for page in ("reference/cli.md", "reference/http-api.md", "internals/e.md"):
            self.write(f"docs/{page}", "not counted")

    def test_one_word_over_the_limit_warns(self) -> None:
        self.assertNotIn("warning", self.expect(0, "48,000 of 48,000 words", "check_length.py"))
        self.write("docs/guides/nested/d.md", "word")
        self.expect(0, "warning: 1 over the limit", "check_length.py")

    def test_code_and_output_blocks_do_not_count(self) -> None:
        self.write("docs/guides/d.md", "one `two`\n```sh\natoll up\n```\nthree\n\n  ~~~text\n  is ready\n  ~~~\nfour")
        self.expect(0, "48,004 of 48,000 words", "check_length.py")

    def test_an_unclosed_block_fails(self) -> None:
        self.write("docs/guides/d.md", "```\nword")
        self.expect(2, "d.md: the code block at line 1 is never closed", "check_length.py")

    def test_missing_pages_fail(self) -> None:
        (self.root / "docs/guides/a.md").unlink()
        self.expect(2, "matches docs/guides", "check_length.py")


class StartTests(ToolTest):
    def run_page(self, status: int, message: str, page: str, *arguments: str) -> None:
        self.stub(f'echo "$1" >> "{self.root}/calls"')
        self.write("docs/start.md", page)
        self.expect(status, message, "run_start.py", "atoll", *arguments)

    def calls(self) -> list[str]:
        return (self.root / "calls").read_text(encoding="utf-8").split()

    def test_blocks_share_a_shell_and_some_are_skipped(self) -> None:
        page = '```sh\nx=up\ntest -z "$(ls -A)"\n```\n<!-- not run -->\n```sh\nfalse\n```\n```ini\nfalse\n```\n```sh\natoll $x\n```'
        self.run_page(0, "all blocks ran", page)
        self.assertEqual(self.calls(), ["up"])

    def test_python_blocks_see_what_the_blocks_before_them_did(self) -> None:
        up, down = "```sh\nexport STATE=up\n```\n", "```sh\nSTATE=down\n```\n"
        example = "```python\nimport os\nassert os.environ['STATE'] == 'up', 'the cluster is down'\n```\n"
        self.run_page(0, "all blocks ran", up + example + down)
        self.run_page(1, "AssertionError: the cluster is down", up + down + example)

    def test_a_page_finds_the_build_in_a_copy_of_the_checkout(self) -> None:
        for name in run_start.CHECKOUT_FOLDERS:
            self.write(f"{name}/file", "")
        page = f'```sh\nrm docs/file\ntest ! "$(command -v atoll)" -ef "{self.root}/atoll"\n{run_start.RELEASE_PROGRAM} up\n```'
        self.run_page(0, "all blocks ran", page, "--checkout", ".")
        self.assertEqual(self.calls(), ["up"])
        self.assertTrue((self.root / "docs/file").exists())

    def test_a_page_runs_in_a_prepared_virtual_environment(self) -> None:
        for name in run_start.CHECKOUT_FOLDERS:
            self.write(f"{name}/file", "")
        page = '```sh\ntest -f docs/file\npython "$XDG_CACHE_HOME"\n```'
        self.run_page(2, "not a virtual environment", page, "--checkout", ".", "--venv", "venv")
        self.write("venv/bin/python", '#!/bin/sh\ntest "$1" = "${TMPDIR%/tmp}/cache" && atoll up\n').chmod(0o755)
        self.run_page(0, "all blocks ran", page, "--checkout", ".", "--venv", "venv")
        self.assertEqual(self.calls(), ["up"])

    @unittest.skipUnless(os.geteuid() == 0 and Path("/dev/fuse").exists(), "needs root and FUSE")
    def test_an_unprivileged_run_leaves_the_machine_unchanged(self) -> None:
        self.stub('echo "$1 as $(id -u)"')
        page = '```sh\natoll up\ntest -w /dev/fuse\ntest -w "$HOME"\ntest ! -w /\ntouch cluster.json\n```'
        self.write("docs/start.md", page)
        before = Path("/dev/fuse").stat()
        self.expect(0, "up as 65534\ndown as 65534\n", "run_start.py", "atoll", "--unprivileged")
        after = Path("/dev/fuse").stat()
        self.assertEqual((after.st_dev, after.st_mode), (before.st_dev, before.st_mode))
        self.assertEqual((self.root / "atoll").stat().st_uid, 0)

    def test_a_cluster_of_the_sdk_is_stopped(self) -> None:
        self.run_page(0, "all blocks ran", '```sh\nmkdir "${XDG_DATA_HOME:?}"\ntouch "$XDG_DATA_HOME/cluster.json"\n```')
        self.assertEqual(self.calls(), ["down"])

    def test_a_failure_ends_the_run_and_stops_the_cluster(self) -> None:
        self.run_page(1, "status 1", "```sh\nmkdir c\ntouch c/cluster.json\nfalse\natoll status\n```")
        self.assertEqual(self.calls(), ["down"])

    def test_the_time_limit_stops_the_cluster(self) -> None:
        self.run_page(1, "timed out", "```sh\nmkdir c\ntouch c/cluster.json\nsleep 600\n```", "--timeout", "2")
        self.assertEqual(self.calls(), ["down"])

    def test_a_signal_stops_the_cluster(self) -> None:
        self.run_page(143, "", "```sh\nmkdir c\ntouch c/cluster.json\nsleep 0.3\nkill $PPID\nsleep 600\n```")
        self.assertEqual(self.calls(), ["down"])

    def test_pages_that_do_not_run_to_the_end_fail(self) -> None:
        self.run_page(1, "status 1", "```sh\nfalse && true\n```\n```sh\ntrue\n```")
        self.run_page(1, "before the last block", "```sh\nexit 0\n```")
        self.run_page(1, "no `sh` or `python` block", "# Empty")


class OutputTests(ToolTest):
    def run_page(self, status: int, message: str, page: str, *arguments: str) -> None:
        self.stub("")
        self.write("docs/start.md", page)
        self.expect(status, message, "run_start.py", "atoll", *arguments)

    def test_quantities_identifiers_and_spacing_may_differ(self) -> None:
        shown = "Name  Size  Id\nv2  1.5 MiB  3f1ecfda\n…\ntook 3 ms …"
        self.assertIsNone(output_shape.difference(shown, "Name Size Id\n\nv10 12 B abcdef0\nx\ny\ntook 1.2 s in all\n"))

    def test_other_words_and_lines_may_not(self) -> None:
        for printed in ("Name Bytes\na 1", "Name Size", "Name Size\na 1\nb 2", "a 1\nName Size", "Name Size\na none", ""):
            self.assertIsNotNone(output_shape.difference("Name Size\na 1", printed), printed)
        self.assertIsNotNone(output_shape.difference("…", "anything"))

    def test_a_page_may_omit_the_notices_of_a_waiting_request(self) -> None:
        notice = "volume put: waiting for the leader; at most 27 s more"
        self.assertIsNone(output_shape.difference("a\nb", f"{notice}\n{notice}\na\n{notice}\nb\n{notice}"))
        self.assertIsNone(output_shape.difference(f"{notice}\na", f"{notice}\na"))
        self.assertIsNotNone(output_shape.difference(f"{notice}\na", "a"))
        self.assertIsNotNone(output_shape.difference("a", "warning: no leader\na"))

    def test_the_empty_output_of_a_repeated_block_is_filled_at_once(self) -> None:
        page = "<!-- repeat -->\n```sh\nprintf x >>count; cat count\n```\n```text\n```\n"
        self.run_page(1, "the page shows no text", page)
        self.run_page(0, "all blocks ran", page, "--update")
        self.assertEqual((self.root / "docs/start.md").read_text(), page.replace("```text\n", "```text\nx\n"))

    def test_stale_output_fails_until_it_is_updated(self) -> None:
        page = '```sh\ntest -t 1\nprintf "1%%\\rwrote $PWD/f\\n"; echo late >&2\n```\nIt prints:\n```text\nread\n```\n'
        self.run_page(1, "the output at line 6 differs", page)
        self.run_page(0, "all blocks ran", page, "--update")
        updated = (self.root / "docs/start.md").read_text()
        self.assertEqual(updated, page.replace("read\n", "wrote /home/user/f\nlate\n"))
        self.run_page(0, "all blocks ran", updated)

    def test_output_that_no_block_prints_fails(self) -> None:
        self.run_page(1, "belongs to no block", "```sh\ntrue\n```\n<!-- not run -->\n```sh\necho a\n```\n```text\na\n```")

    def test_directives(self) -> None:
        hidden = "<!-- run: touch count -->\n<!-- file: a.yaml -->\n```yaml\nkey: value\n```\n"
        failing = "<!-- exit 3 -->\n```sh\ncat a.yaml; (exit 3)\n```\n```text\nkey: value\n```\n"
        repeated = "<!-- repeat -->\n```sh\nprintf x >>count; cat count\n```\n```text\nxx\n```\n"
        self.run_page(0, "all blocks ran", hidden + failing + repeated)
        self.run_page(1, "status 1", "<!-- exit 3 -->\n```sh\ntrue\n```")
        self.run_page(1, "is not a directive", "<!-- repaet -->\n```sh\ntrue\n```")

    def test_every_guide_must_show_output(self) -> None:
        self.stub("")
        for name in ("README.md", "docs/start.md", "docs/guides/a.md"):
            self.write(name, "```sh\necho a\n```\n```text\na\n```")
        self.expect(0, "docs/guides/a.md: all blocks ran", "check_pages.py", "atoll")
        self.write("docs/guides/b.md", "```sh\necho a\n```")
        self.expect(1, "docs/guides/b.md: it shows the output of no command", "check_pages.py", "atoll")


class ReferenceTests(ToolTest):
    def program_with(self, option: str) -> None:
        argument = {"kind": "flag", "names": [{"kind": "long", "name": option}], "abstract": "Does *it*."}
        dump = {"command": {"commandName": "atoll", "subcommands": [{"commandName": "up", "arguments": [argument]}]}}
        self.stub(f"cat '{self.write('dump.json', json.dumps(dump))}'")

    def test_a_stale_page_fails_until_it_is_regenerated(self) -> None:
        page = self.write("docs/reference/cli.md", f"# Introduction\n\n{cli_reference.MARKER}\n")
        self.program_with("old")
        self.expect(0, "wrote", "cli_reference.py", "atoll")
        self.expect(0, "up to date", "cli_reference.py", "--check", "atoll")
        self.program_with("new")
        self.expect(1, "make docs", "cli_reference.py", "--check", "atoll")
        self.assertNotIn("--new", page.read_text(encoding="utf-8"))
        self.expect(0, "wrote", "cli_reference.py", "atoll")
        self.assertRegex(page.read_text(encoding="utf-8"), r"(?s)^# Introduction.*`--new`: Does \\\*it\\\*")

    def test_examples_become_a_code_block(self) -> None:
        page = self.write("docs/reference/cli.md", cli_reference.MARKER)
        command = {"commandName": "get", "discussion": "Takes\na *.\n\nExamples:\n  atoll get '*.md'\n  atoll get a"}
        dump = {"command": {"commandName": "atoll", "subcommands": [command]}}
        self.stub(f"cat '{self.write('dump.json', json.dumps(dump))}'")
        self.expect(0, "wrote", "cli_reference.py", "atoll")
        self.assertIn("Takes a \\*.\n\nExamples:\n\n```sh\natoll get '*.md'\natoll get a\n```\n", page.read_text(encoding="utf-8"))

    def test_bad_input_fails(self) -> None:
        self.write("docs/reference/cli.md", "# No marker\n")
        self.program_with("old")
        self.expect(1, "lacks the line", "cli_reference.py", "atoll")
        self.write("docs/reference/cli.md", cli_reference.MARKER)
        self.stub("echo not JSON")
        self.expect(1, "cannot generate", "cli_reference.py", "atoll")


if __name__ == "__main__":
    unittest.main()
