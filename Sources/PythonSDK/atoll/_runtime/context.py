"""What this process is doing: running apps, or working for one."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .parent_link import ParentLink
    from .run import AppRun

# The innermost `app.run()` block is last.
runs: "list[AppRun]" = []
# Set in a worker.
parent: "ParentLink | None" = None


def is_local() -> bool:
    """False inside a function's worker."""
    return parent is None
