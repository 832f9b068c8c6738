"""Run Skep's BitTorrent clusters, studies and nodes from Python. Needs the `skep` command on the PATH."""

from . import models
from ._access import Tokens
from ._api import Api
from ._cluster import Cluster
from ._errors import SkepError, SkepTimeout
from ._node import FoundTorrent, Node, NodeEvent, Transfer
from ._study import Run, Study

__all__ = [
    "Api",
    "Cluster",
    "FoundTorrent",
    "Node",
    "NodeEvent",
    "Run",
    "SkepError",
    "SkepTimeout",
    "Study",
    "Tokens",
    "Transfer",
    "models",
]
