from __future__ import annotations

import builtins
import re
from typing import Literal, cast

from . import models
from ._api import Api
from ._errors import SkepError
from ._json import to_json


class Tokens:
    """The named tokens of a control API, for an admin. Get it from `Cluster.tokens`, or with `Tokens(api)`."""

    def __init__(self, api: Api) -> None:
        self._api = api

    def create(
        self, name: str, *, role: Literal["viewer", "operator", "admin"], expires_in: str | None = None
    ) -> models.IssuedToken:
        """Returns the new token, with its secret in `token`. `expires_in` is a time such as "30d"."""
        body = {"name": name, "role": role, **_lifetime(expires_in)}
        return cast(models.IssuedToken, self._api.request("POST", "/v1/tokens", body))

    def rotate(self, name: str, *, expires_in: str | None = None) -> models.IssuedToken:
        """Replaces the secret of a token. If that is the caller's own, this connection goes on with the new one."""
        is_own = self._api.request("GET", "/v1/session").get("name") == name
        issued: models.IssuedToken = self._api.request("POST", f"{_path(name)}/rotate", _lifetime(expires_in))
        if is_own:
            self._api.token = issued["token"]
        return issued

    def revoke(self, name: str) -> None:
        """Revokes a token, and ends its streams, terminals and sign-ins."""
        self._api.request("DELETE", _path(name))

    def list(self) -> builtins.list[models.Token]:
        """Lists the tokens, without their secrets."""
        return cast("list[models.Token]", self._api.request("GET", "/v1/tokens"))


def read_audit(api: Api, by: str | None, refused: bool | None, limit: int) -> list[models.AuditEntry]:
    only = None if refused is None else to_json(refused)
    return cast("list[models.AuditEntry]", api.request("GET", "/v1/audit", by=by, refused=only, limit=limit))


def _lifetime(expires_in: str | None) -> dict[str, str]:
    return {} if expires_in is None else {"expiresIn": expires_in}


def _path(name: str) -> str:
    if not re.fullmatch(r"\w[\w.@-]*", name):
        raise SkepError('This is not the name of a token. Use one such as "alice".', "usage")
    return f"/v1/tokens/{name}"
