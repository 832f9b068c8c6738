class SkepError(Exception):
    """A failed command or API call. `code` is stable, for example "node-not-found"."""

    def __init__(self, message: str, code: str = "failed") -> None:
        super().__init__(message)
        self.code = code


class SkepTimeout(SkepError, TimeoutError):
    """A wait that took longer than its timeout."""

    def __init__(self, message: str) -> None:
        super().__init__(message, "timeout")
