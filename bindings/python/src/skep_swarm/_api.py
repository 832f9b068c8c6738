import json
import re
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from ._errors import SkepError
from ._json import to_json

VERSION = "0.3.0"


class Api:
    """A client for any JSON endpoint of the control API. It follows no redirects and uses no proxy."""

    def __init__(self, url: str, token: str) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise SkepError("The URL is not valid. Use one such as http://127.0.0.1:8080.", "usage")
        # http.client would put a malformed token into its error message.
        if not re.fullmatch(r"[!-~]+", token.strip()):
            raise SkepError("The token is empty or malformed. Check SKEP_TOKEN or the token file.", "usage")
        self._connection_type = HTTPSConnection if parts.scheme == "https" else HTTPConnection
        # A pasted URL may contain a password, or the dashboard's token after the "#".
        self._host = parts.netloc.rpartition("@")[2]
        self._prefix = parts.path.rstrip("/")
        self.token = token.strip()
        self.url = f"{parts.scheme}://{self._host}{self._prefix}"

    def __repr__(self) -> str:
        return f"<Api {self.url}>"

    def request(
        self, method: str, path: str, body: object = None, *, timeout: float | None = 60, **query: object
    ) -> Any:
        """Sends `body` as JSON and returns the decoded response. Further keywords form the query string."""
        target = self._prefix + quote(path, safe="/@")
        if given := {name: value for name, value in query.items() if value is not None}:
            target += "?" + urlencode(given)
        headers = {"Authorization": f"Bearer {self.token}"}
        if body is not None:
            headers["Content-Type"] = "application/json"
        try:
            with closing(self._connection_type(self._host, timeout=timeout)) as connection:
                connection.request(method, target, None if body is None else to_json(body), headers)
                response = connection.getresponse()
                data = response.read()
        except (OSError, HTTPException) as error:
            raise SkepError(
                f"The control API at {self.url} cannot be reached ({error}). "
                "Check that it is running, and that its `with` block has not ended.",
                "unreachable",
            ) from None
        try:
            answer = json.loads(data) if data else None
            if response.status < 300:
                return answer
            raise self._error_of(path, answer)
        except (ValueError, KeyError, TypeError):
            raise SkepError(
                f"{self.url}{path} sent an unexpected response (status {response.status}). "
                "Check that the URL is a JSON endpoint of the control API.",
                "bad-response",
            ) from None

    def _error_of(self, path: str, problem: Any) -> SkepError:
        """Names both versions if the control API may lack the endpoint or a field of the request."""
        detail = problem["detail"]
        is_unknown = detail.startswith("Unknown path") or problem["code"] == "method-not-allowed"
        if path != "/healthz" and (is_unknown or "issues" in problem):
            with suppress(SkepError):
                theirs = self.request("GET", "/healthz", timeout=5)["version"]
                if theirs != VERSION:
                    detail = (
                        f"{detail.rstrip('.')}. This package is from Skep {VERSION}, but the control API runs {theirs}. "
                        "Install the same version of skep-swarm, or run `skep upgrade`."
                    )
        return SkepError(detail, problem["code"])
