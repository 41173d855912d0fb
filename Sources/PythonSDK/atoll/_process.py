"""The role of this process: the user's program, or a worker."""

# A worker sets this before it loads any user code.
is_worker = False


def is_local() -> bool:
    """False inside a function's worker."""
    return not is_worker
