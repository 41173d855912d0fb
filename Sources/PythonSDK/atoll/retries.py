"""The retry policy of a function."""

from dataclasses import dataclass

from .exception import InvalidError


@dataclass(frozen=True, kw_only=True)
class Retries:
    """Repeat a failed call up to `max_retries` times. Delays are in seconds and grow by `backoff_coefficient`."""

    max_retries: int
    backoff_coefficient: float = 2.0
    initial_delay: float = 1.0
    max_delay: float = 60.0

    def __post_init__(self) -> None:
        if not isinstance(self.max_retries, int) or not 0 <= self.max_retries <= 100:
            raise InvalidError(f"invalid number of retries {self.max_retries!r}: expected an integer from 0 to 100")
        if not 1 <= self.backoff_coefficient <= 10:
            raise InvalidError(f"invalid backoff_coefficient {self.backoff_coefficient!r}: expected 1 to 10")
        if not (0 <= self.initial_delay <= 60 and 0 <= self.max_delay <= 60):
            raise InvalidError("invalid retry delay: expected 0 to 60 seconds")

    def delay(self, retry: int) -> float:
        """Seconds to wait before the retry with this number, counted from 0."""
        return min(self.initial_delay * self.backoff_coefficient**retry, self.max_delay)
