"""The times at which a served app calls a function."""

import calendar
import math
import zoneinfo
from dataclasses import astuple, dataclass
from datetime import datetime, timedelta, timezone, tzinfo

from .. import _unsupported
from ..exception import InvalidError


@dataclass(frozen=True, kw_only=True)
class Period:
    """A fixed interval. The first call comes one interval after the app starts."""

    years: int = 0
    months: int = 0
    weeks: int = 0
    days: int = 0
    hours: int = 0
    minutes: int = 0
    seconds: float = 0

    def __post_init__(self) -> None:
        are_numbers = all(isinstance(value, int | float) and 0 <= value < math.inf for value in astuple(self))
        if not are_numbers or not isinstance(self.years + self.months, int) or not (self.years or self.months or self._fixed()):
            raise InvalidError(f"invalid {self}: expected a positive length, with whole years and months")

    def _fixed(self) -> timedelta:
        return timedelta(weeks=self.weeks, days=self.days, hours=self.hours, minutes=self.minutes, seconds=self.seconds)

    def _next(self, start: datetime, now: datetime) -> datetime:
        """The first time after `now`. Counting from `start` prevents drift, also after a short month."""
        months = 12 * self.years + self.months
        count = max(1, (now - start) // (self._fixed() + timedelta(days=31 * months)))
        while True:
            year, month = divmod(12 * start.year + start.month - 1 + count * months, 12)
            due = start.replace(year, month + 1, min(start.day, calendar.monthrange(year, month + 1)[1])) + count * self._fixed()
            if due > now:
                return due
            count += 1


@dataclass(frozen=True)
class Cron:
    """The five fields of a crontab line, in an IANA time zone."""

    cron_string: str
    timezone: str = "UTC"

    def __post_init__(self) -> None:
        if not isinstance(self.cron_string, str) or len(self.cron_string.split()) != 5:
            raise InvalidError(f"invalid cron_string {self.cron_string!r}: expected five fields, as in '0 6 * * *'")
        self._zone()

    def _zone(self) -> tzinfo:
        try:
            return timezone.utc if self.timezone == "UTC" else zoneinfo.ZoneInfo(self.timezone)
        except (KeyError, OSError, TypeError, ValueError):
            raise InvalidError(f"unknown timezone {self.timezone!r}: expected a name from tzdata, such as 'Europe/Dublin'") from None

    def _next(self, start: datetime, now: datetime) -> datetime:
        cronsim = _unsupported.optional("cronsim", "run a Cron schedule")
        try:
            times = (each.astimezone(timezone.utc) for each in cronsim.CronSim(self.cron_string, now.astimezone(self._zone())))
            # In the hour that repeats when summer time ends, a later local time can be in the past.
            due: datetime = next(each for each in times if each > now)
        except (cronsim.CronSimError, StopIteration) as error:
            raise InvalidError(f"invalid cron_string {self.cron_string!r}: {str(error).lower() or 'it never matches'}") from None
        return due
