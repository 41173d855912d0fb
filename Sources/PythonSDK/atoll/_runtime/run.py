"""One `with app.run():` block: the app in the catalog, its file systems and its workers."""

import os
import sys
import threading
from collections.abc import Sequence
from concurrent.futures import Future

from .. import _fork, _output
from .._api import catalog
from .._api.lease import Lease
from .._binding import Binding
from ..client import Client
from ..exception import Error, ExecutionError, NotFoundError, ResourceExhaustedError
from . import mount_points
from .definition import Definition
from .pickling import dumps
from .pool import Pool
from .protocol import Callers, Outcome, Settings, Setup, Submit
from .regions import Regions
from .worker import Worker

_NESTING_LIMIT = 16
_DEFAULT_WORKERS_MAX = 8


class AppRun:
    def __init__(self, name: str, functions: Sequence[Definition], client: Client) -> None:
        self.client = client
        self._name = name
        self._functions = functions
        self._owner = _fork.Owner("a running app", "use threads, map() or spawn()")
        self._environment = client._resolve_environment(None)
        self._regions = Regions(client)
        self._mount_points = mount_points.MountPoints()
        self._lock = threading.RLock()
        self._pickles: dict[Settings, bytes] = {}
        self._pools: dict[tuple[Settings, int], Pool] = {}
        self._anonymous: list[Binding] = []
        self._warned: set[tuple[str, ...]] = set()
        self._failures: list[str] = []
        self._workers = 0
        self._ending: Outcome | None = None
        # Everything that can be wrong is checked before anything is created.
        for function in functions:
            self._check(function)
        self.lease = Lease(client, name, f"python {os.path.basename(sys.argv[0])}"[:60], self._environment, self._lost)

    def start(self) -> None:
        for function in self._functions:
            function._settings()
        _output.status(f"app {self._name} is running as {self.lease.app_id}")

    def own(self, binding: Binding) -> catalog.Record:
        """Create an anonymous file system that ends with this run."""
        self._owner.check()
        with self._lock:
            if binding.record is None:
                binding.adopt(self.lease.create(binding.kind, binding.fields), self.client)
                self._anonymous.append(binding)
            assert binding.record is not None
            return binding.record

    def submit(self, function: Definition, arguments: bytes) -> Future[Outcome]:
        self._owner.check()
        if not function._is_resolved():
            self._check(function)
        settings = function._settings()
        if settings not in self._pickles:
            self._check(function)
            function._prepare_mounts()
            self._pickles[settings] = dumps(function, f"function {settings.name} or a global variable that it uses")
        return self._submit(settings, arguments, ())

    def close(self) -> list[str]:
        """Stop the workers and the app. Returns what could not be committed."""
        if not self._owner.is_here:
            return []
        try:
            if cancelled := self._end(f"app {self._name} has ended"):
                _output.notice(f"cancelled {cancelled} unfinished call{'s' * (cancelled > 1)} at the end of app {self._name}")
            for pool in list(self._pools.values()):
                pool.join()
            self._mount_points.close()
        finally:
            self.lease.close()
            for binding in self._anonymous:
                binding.record = binding.client = None
        _output.status(f"app {self._name} has ended")
        return self._failures

    def _check(self, function: Definition) -> None:
        self._regions.matching(function._options.regions)
        for path in (*function._options.mounts, *function._options.buckets):
            mount_points.check(path)
        function._check_mounts(self.client)

    def _lost(self, reason: str) -> None:
        self._end(f"app {self._name} ({self.lease.app_id}) is no longer running: {reason}")

    def _end(self, reason: str) -> int:
        with self._lock:
            outcome = self._ending = self._ending or Outcome.of_error(ExecutionError(reason))
            pools = list(self._pools.values())
        return sum(pool.end(outcome) for pool in pools)

    def _submit(self, settings: Settings, arguments: bytes, callers: Callers) -> Future[Outcome]:
        if len(callers) > _NESTING_LIMIT:
            raise ResourceExhaustedError(f"calls of {settings.name} are nested more than {_NESTING_LIMIT} deep")
        # Each level of nesting has its own pools. A call then waits only for deeper ones, so no cycle of waits can form.
        key = (settings, len(callers))
        with self._lock:
            if self._ending is not None:
                self._ending.unwrap()
            if key not in self._pools:
                spread = len(self._regions.matching(settings.regions, (source.record for _, source in settings.mounts)))
                size = settings.max_workers or max(spread, min(os.cpu_count() or 1, _DEFAULT_WORKERS_MAX))
                self._pools[key] = Pool(settings, size, lambda: self._start_worker(settings), self._stop_worker)
            return self._pools[key].submit(arguments, callers)

    def _submit_nested(self, call: Submit, callers: Callers) -> Future[Outcome]:
        if call.function is not None:
            self._pickles.setdefault(call.settings, call.function)
        try:
            return self._submit(call.settings, call.arguments, callers)
        except Error as error:
            failed: Future[Outcome] = Future()
            failed.set_result(Outcome.of_error(error.with_traceback(None)))
            return failed

    def _start_worker(self, settings: Settings) -> Worker:
        region = self._regions.choose(settings.regions, (source.record for _, source in settings.mounts))
        records = {function._tag: function._records() for function in list(self._functions)}
        setup = Setup(self.client._for_child(region, self._environment), settings, self._pickles[settings], records, sys.argv)
        variables = self.client._child_variables(region)
        variables.update(ATOLL_REGION=region, ATOLL_ENVIRONMENT=self._environment, ATOLL_APP=self.lease.app_id)
        situation = (region, *(source.record.id for _, source in settings.mounts if source.record.kind == "nfs"))
        _output.status(f"starting a worker for {settings.name} in {region}")
        held = self._mount_points.create(settings.mount_paths)
        worker = Worker(setup, region, variables, held, self._submit_nested, lambda text: self._warn(situation, text))
        self._count_workers(1)
        return worker

    def _stop_worker(self, worker: Worker, reports_failure: bool) -> None:
        failure = worker.stop()
        self._count_workers(-1)
        if failure is not None and reports_failure and not self._has_lost_ephemeral_volume(worker.settings):
            self._failures.append(f"a worker in {worker.region} may not have committed its last changes: {failure}")

    def _has_lost_ephemeral_volume(self, settings: Settings) -> bool:
        """The final commit then fails, but its data was meant to be deleted."""
        try:
            for _, source in settings.mounts:
                if source.record.kind == "volume" and source.record.name is None:
                    catalog.by_id(self.client._transport, source.record.id)
        except Error as error:
            return isinstance(error, NotFoundError)
        return False

    def _count_workers(self, change: int) -> None:
        with self._lock:
            self._workers += change
            self.lease.report_tasks(self._workers)

    def _warn(self, situation: tuple[str, ...], text: str) -> None:
        """Every worker would repeat the warning that a network file system is in another region."""
        with self._lock:
            if text and situation not in self._warned:
                self._warned.add(situation)
                sys.stderr.write(text)
