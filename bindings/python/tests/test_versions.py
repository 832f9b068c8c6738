import json
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from skep_swarm import Api, SkepError


class OldControlApi(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        detail = "there is no cluster lab" if "clusters" in self.path else f"Unknown path {self.path}."
        is_health = self.path == "/healthz"
        body = {"version": "0.1.0"} if is_health else {"code": "not-found", "detail": detail}
        self.send_response(200 if is_health else 404)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.fixture
def old_api() -> Iterator[Api]:
    with HTTPServer(("127.0.0.1", 0), OldControlApi) as server:
        Thread(target=server.serve_forever).start()
        yield Api(f"http://127.0.0.1:{server.server_port}", "token")
        server.shutdown()


def test_names_both_versions_if_the_control_api_lacks_an_endpoint(old_api: Api) -> None:
    with pytest.raises(SkepError, match=r"from Skep \d.*runs 0\.1\.0.*skep upgrade"):
        old_api.request("GET", "/v1/later")
    with pytest.raises(SkepError, match=r"no cluster lab$"):
        old_api.request("GET", "/v1/clusters/lab")
