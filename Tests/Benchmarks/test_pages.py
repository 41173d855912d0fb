"""Tests of the saved results and of the writer of the pages. They measure nothing."""

import dataclasses
import tempfile
import unittest
from pathlib import Path

from harness import Failure, Figures, Report, duration, figure_table
from pages import BENCHMARKS, BLOCK, README, Origin, Results, fill, results_to_extend, write_pages

ORIGIN = Origin("1.2.3 (abc1234)", "digest", "2 cores", "private-host")


def page(*names: str) -> str:
    return "Before.\n\n" + "".join(f"<!-- bench: {name} -->\nstale\n<!-- /bench -->\n\nAfter {name}.\n" for name in names)


class PageTests(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        (self.root / "docs").mkdir()
        (self.root / BENCHMARKS).write_text(page("run", "reads", "writes", "large"))
        (self.root / README).write_text(page("headline"))
        self.results = Results(ORIGIN)
        self.results.reports["second"] = Report({"writes": r"written \1"}, "Second headline.")
        self.results.reports["first"] = Report({"reads": "read"}, "First headline.")

    def texts(self) -> list[str]:
        return [(self.root / name).read_text() for name in (BENCHMARKS, README)]

    def write(self) -> list[str]:
        write_pages(self.root, self.results, ["first", "second"], ["large"])
        return self.texts()

    def assert_refused(self, message: str) -> None:
        before = self.texts()
        with self.assertRaisesRegex(Failure, message):
            self.write()
        self.assertEqual(self.texts(), before)

    def test_blocks_are_replaced_and_the_prose_stays(self) -> None:
        before, (benchmarks, readme) = self.texts(), self.write()
        self.assertIn("<!-- bench: writes -->\n\nwritten \\1\n\n<!-- /bench -->", benchmarks)
        self.assertIn("First headline.\n\nSecond headline.", readme)
        for old, new in zip(before, (benchmarks, readme), strict=True):
            self.assertEqual(BLOCK.sub("", new), BLOCK.sub("", old))
            self.assertIn("Atoll 1.2.3 (abc1234) on this machine:\n2 cores.", new)
            self.assertNotIn("stale", new)
            self.assertNotIn(ORIGIN.host, new)
        self.assertEqual(self.write(), [benchmarks, readme])

    def test_an_optional_part_keeps_no_figures_of_an_earlier_run(self) -> None:
        self.results.reports["large"] = Report({"large": "many files"})
        self.assertIn("many files", self.write()[0])
        del self.results.reports["large"]
        self.assertNotIn("many files", self.write()[0])
        self.assertIn("PARTS=large", self.texts()[0])

    def test_incomplete_results_write_nothing(self) -> None:
        del self.results.reports["second"]
        self.assert_refused('PARTS="second"')

    def test_wrong_markers_in_one_page_leave_both_unchanged(self) -> None:
        good = page("headline")
        for text in (page(), page("headline", "other"), page("headline", "headline"), "<!-- bench: open -->\n" + good, good[:-40]):
            (self.root / README).write_text(text)
            self.assert_refused("cannot write README.md")

    def test_a_partial_run_extends_only_results_of_the_same_program_and_machine(self) -> None:
        path = self.root / "build/results.json"
        self.assertEqual(results_to_extend(path, ORIGIN), Results(ORIGIN))
        self.results.save(path)
        self.assertEqual(results_to_extend(path, ORIGIN), self.results)
        for field in dataclasses.fields(Origin):
            self.assertIsNone(results_to_extend(path, dataclasses.replace(ORIGIN, **{field.name: "other"})))

    def test_the_real_pages_have_valid_markers(self) -> None:
        for name, expected in ((BENCHMARKS, "run"), (README, "headline")):
            text = (Path(__file__).resolve().parents[2] / name).read_text(encoding="utf-8")
            self.assertIn("new figures", fill(text, dict.fromkeys([expected, *BLOCK.findall(text)], "new figures"), name))

    def test_figures_are_rounded(self) -> None:
        results: dict[str, Figures] = {"Disk": {"a": 1234.5678, "b": 9.96, "c": 1.26, "d": 0.123}}
        self.assertEqual(figure_table("", results), "|  | a | b | c | d |\n|---|---:|---:|---:|---:|\n| Disk | 1,235 | 10 | 1.3 | 0.12 |")
        self.assertEqual([duration(seconds) for seconds in (0.00123, 0.605, 0.9999)], ["1.2 ms", "605 ms", "1.0 s"])
