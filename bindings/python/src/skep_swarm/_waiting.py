import time
from collections.abc import Iterator

from ._errors import SkepTimeout

_INTERVAL_SECONDS = 0.1


def poll(timeout: float | None, awaited: str) -> Iterator[None]:
    """Yields at once, then at short intervals. Raises `SkepTimeout` after `timeout` seconds."""
    start = time.monotonic()
    while True:
        yield
        if timeout is not None and time.monotonic() - start >= timeout:
            raise SkepTimeout(
                f"Timed out after {timeout:g} s waiting for {awaited}. To wait longer, increase `timeout`."
            )
        time.sleep(_INTERVAL_SECONDS)
