"""Collects the licences of the third-party code in a package."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import baseline
from program import PackagingError, is_from_toolchain, run


def _swift_packages(checkouts: Path) -> Iterator[tuple[str, str]]:
    packages = sorted(path for path in checkouts.glob("*") if path.is_dir())
    if not packages:
        raise PackagingError(f"{checkouts} has no Swift packages to take licences from; name the checkouts directory of the build")
    for package in packages:
        files = sorted([*package.glob("LICENSE*"), *package.glob("NOTICE*"), *package.glob("Sources/*/LICENSE*")])
        if not files:
            raise PackagingError(f"the Swift package {package.name} has no licence file; check that it may be distributed")
        for file in files:
            yield str(file.relative_to(checkouts)), file.read_text(encoding="utf-8")


def _swift_runtime() -> tuple[str, str]:
    resources = Path(json.loads(run("swift", "-print-target-info"))["paths"]["runtimeResourcePath"])
    return "Swift runtime, Foundation and Dispatch", (resources.parents[1] / "share/swift/LICENSE.txt").read_text(encoding="utf-8")


def _system_libraries(libraries: list[Path]) -> Iterator[tuple[str, str]]:
    """Debian's copyright file for each library, and the common licences that those files cite."""
    cited: set[str] = set()
    for library in libraries:
        # With a merged /usr, dpkg may know the file under either /lib or /usr/lib.
        package = run("dpkg-query", "--search", "*" + str(library.resolve()).removeprefix("/usr")).split(": ")[0]
        source = run("dpkg-query", "--show", "--showformat=${source:Package}=${source:Version}", package)
        text = Path("/usr/share/doc", package.split(":")[0], "copyright").read_text(encoding="utf-8")
        cited.update(re.findall(r"/usr/share/common-licenses/[\w.+-]*\w", text))
        state = "relinked with Atoll's arc4random_buf" if baseline.must_relink(library) else "unmodified"
        yield f"lib/atoll/{library.name}, {state}; for its source code, run `apt-get source {source}`", text
    for licence in sorted(map(Path, cited)):
        if licence.exists():
            yield str(licence), licence.read_text(encoding="utf-8")


def render(checkouts: Path, bundled: dict[str, Path]) -> str:
    sections = [
        _swift_runtime(),
        *_swift_packages(checkouts),
        ("Embedded projects", Path(__file__).with_name("embedded-notices.txt").read_text(encoding="utf-8")),
        *_system_libraries([library for library in bundled.values() if not is_from_toolchain(library)]),
    ]
    rule = "=" * 100
    return "Atoll includes third-party software under these licences.\n" + "".join(
        f"\n{rule}\n{title}\n{rule}\n\n{text.strip()}\n" for title, text in sections
    )
