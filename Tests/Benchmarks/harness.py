"""What every part of the benchmarks uses to run programs, to time and repeat work, and to report it."""

import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

MIB = 1 << 20
KINDS = {"nfs": "Network file system", "volume": "Volume"}
WAIT_S = 120

Figures = dict[str, float]


class Failure(Exception):
    pass


def log(message: str) -> None:
    print(time.strftime("%T"), message, file=sys.stderr, flush=True)


def run(*command: str | Path, check: bool = True) -> str:
    """Returns the standard output. The part's time limit bounds the wait."""
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if check and result.returncode != 0:
        raise Failure(f"`{' '.join(map(str, command))}` exited with {result.returncode}: {(result.stderr or result.stdout)[-2000:]}")
    return result.stdout


def wait_until(condition: Callable[[], object], expected: str, interval_s: float = 0.1) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {WAIT_S} s waiting for {expected}")
        time.sleep(interval_s)


def timed(work: Callable[..., object], *arguments: object) -> float:
    """The seconds that `work(*arguments)` takes."""
    start = time.perf_counter()
    work(*arguments)
    return time.perf_counter() - start


@dataclass(frozen=True)
class Bench:
    """The settings of one run."""

    program: str
    scratch: Path
    #: Where the comparison of both kinds leaves its report.
    report: Path
    #: Small sizes, one round and no dropping of caches. This tests the benchmarks, and its figures mean nothing.
    is_quick: bool

    def size(self, full: int, *, quick: int) -> int:
        return quick if self.is_quick else full

    @property
    def rounds(self) -> int:
        return self.size(3, quick=1)

    @contextlib.contextmanager
    def directory(self) -> Iterator[Path]:
        with tempfile.TemporaryDirectory(dir=self.scratch, ignore_cleanup_errors=True) as name:
            yield Path(name)

    def drop_caches(self) -> None:
        if not self.is_quick:
            os.sync()
            Path("/proc/sys/vm/drop_caches").write_text("3")

    def repeat(self, subjects: Sequence[str], measure: Callable[[str], Figures]) -> dict[str, Figures]:
        """The median of each subject's figures. Subjects take turns, so that a slow minute of the machine affects all of them."""
        samples: dict[str, dict[str, list[float]]] = {subject: defaultdict(list) for subject in subjects}
        for index in range(self.rounds):
            for subject in subjects[:: -1 if index % 2 else 1]:
                figures = measure(subject)
                log(f"  round {index + 1}, {subject}: " + ", ".join(f"{name} {number(value)}" for name, value in figures.items()))
                for name, value in figures.items():
                    samples[subject][name].append(value)
        return {subject: {name: statistics.median(values) for name, values in lists.items()} for subject, lists in samples.items()}


@dataclass(frozen=True)
class Report:
    """The result of a part, as Markdown."""

    #: By the names of their markers in docs/benchmarks.md.
    blocks: dict[str, str] = field(default_factory=dict)
    #: The part's contribution to the README.
    headline: str = ""


def number(value: float) -> str:
    """Whole numbers from 10 on, and two significant digits below."""
    return f"{value:,.0f}" if abs(value) >= 9.95 else f"{value:.1f}" if abs(value) >= 0.995 else f"{value:.2f}"


def duration(seconds: float) -> str:
    return f"{number(seconds * 1000)} ms" if seconds < 0.9995 else f"{seconds:.1f} s"


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |" for cells in (header, *rows)]
    return "\n".join([lines[0], "|---" + "|---:" * (len(header) - 1) + "|", *lines[1:]])


def figure_table(corner: str, results: Mapping[str, Figures], columns: Sequence[str] = ()) -> str:
    """One row for each subject of `Bench.repeat`, with the named figures, or all."""
    columns = columns or list(next(iter(results.values())))
    return table([corner, *columns], ([subject, *(number(figures[name]) for name in columns)] for subject, figures in results.items()))


def paragraphs(*texts: str) -> str:
    return "\n\n".join(filter(None, texts))
