"""Uploads of several files to a volume as one commit."""

from types import TracebackType
from typing import IO

from typing_extensions import Self

from . import _fork, _names, _threads
from ._api import batches, source
from ._api.session import CommitOptions, Session
from ._handle import Handle
from ._output import Progress, ProgressCallback, notice
from .exception import InvalidError, TimeoutError, VolumeUploadTimeoutError
from .records import Receipt

_TRANSFERS = 16


class BatchUpload:
    """Collects files, and uploads them when the `with` block ends without an exception. Then `receipt` describes the commit.

    With `force`, local files whose content is already stored are not sent again. `unchanged_files` counts them.
    """

    def __init__(self, volume: Handle, force: bool, options: CommitOptions, progress_cb: ProgressCallback | None) -> None:
        self.receipt: Receipt | None = None
        self.unchanged_files = 0
        self._volume = volume
        self._force = force
        self._options = options
        self._progress_cb = progress_cb
        self._sources: dict[str, source.Source] | None = None
        self._owner: _fork.Owner | None = None
        self._lock = _fork.lock()

    def put_file(self, local_file: _names.PathLike | IO[bytes], remote_path: _names.PathLike, mode: int | None = None) -> None:
        """Add a local file or a binary file object, which is read from its start when the block ends."""
        path = _names.normal_path(remote_path)
        if _names.path_text(remote_path).endswith(("/", "/.")) or path == "/":
            raise ValueError(f"remote_path ({remote_path}) must refer to a file and cannot end with /; add the file's name")
        self._add({path: source.Source.of(local_file, mode)})

    def put_directory(self, local_path: _names.PathLike, remote_path: _names.PathLike, recursive: bool = True) -> None:
        """Add the regular files of a local directory."""
        self._add(source.directory(local_path, remote_path, recursive=recursive))

    def __enter__(self) -> Self:
        self._sources = {}
        self._owner = _fork.Owner("an open batch", "use threads, or one batch in each process")
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if (sources := self._finish(error)) is not None:
            self._upload(sources)

    async def __aenter__(self) -> Self:
        return self.__enter__()

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if (sources := self._finish(error)) is not None:
            await _threads.in_thread(lambda: self._upload(sources))

    def _add(self, sources: dict[str, source.Source]) -> None:
        with self._lock.get():
            self._pending().update(sources)

    def _finish(self, error: BaseException | None) -> dict[str, source.Source] | None:
        """The files to upload, or None if `error` ends the block."""
        with self._lock.get():
            sources = self._pending() if error is None else None
            # An exit or a closed generator prints no traceback.
            if isinstance(error, (SystemExit, GeneratorExit)) and self._sources and self._owner and self._owner.is_here:
                notice(f"cannot upload the batch to {self._volume!r}: it was interrupted by {error!r}")
            self._sources = self._owner = None
            return sources

    def _pending(self) -> dict[str, source.Source]:
        if self._sources is None or self._owner is None:
            raise InvalidError("add files inside `with volume.batch_upload() as batch:`")
        self._owner.check()
        return self._sources

    def _upload(self, sources: dict[str, source.Source]) -> None:
        # A file may have grown or been closed since it was added.
        sources = {path: item.measured_again() for path, item in sources.items()}
        files = self._volume._files()
        size = source.total_size(sources)
        threads = 1 if batches.shares_content(sources) else _TRANSFERS
        with Progress(files.record.label, size, self._progress_cb) as progress:

            def stage(session: Session) -> None:
                def send_alone(path: str, reach: batches.Reach) -> None:
                    files.stage(session, path, sources[path], force=self._force, reach=reach)

                def send(path: str) -> None:
                    with progress.file(path, sources[path].size) as reach:
                        send_alone(path, reach)

                batched = batches.BatchedUpload(files, sources, progress, send_alone, force=self._force)
                batched.run(session)
                remaining = batched.remaining
                _threads.run_parallel(send, remaining, min(threads, len(remaining)))
                self.unchanged_files = len(batched.unchanged)

            try:
                self.receipt = files.upload(sources, stage, force=self._force, size=size, options=self._options)
            except TimeoutError as error:
                raise VolumeUploadTimeoutError(f"{error}; the batch was committed whole or not at all: see history()") from None
