# Generated from the OpenAPI document by scripts/generate_models.py. Do not edit.

from __future__ import annotations

from typing import Any, Literal, TypeAlias, TypedDict

from typing_extensions import NotRequired


class Address(TypedDict):
    """
    An IP literal and a port.
    """

    host: str
    port: int


AgentVersionAbility: TypeAlias = str


class AgentVersion(TypedDict):
    """
    The agent that runs on a machine, as it reports itself.
    """

    version: str
    """
    The version of Skep.
    """
    protocol: int
    """
    With protocol 2, each side ignores the unknown parts of a message.
    """
    abilities: list[AgentVersionAbility]
    """
    The newer settings of a group that the agent understands.
    """


class AuditEntry(TypedDict):
    atMs: float
    by: NotRequired[str]
    """
    The name of a token, or `stack NAME`. Missing for an unknown token.
    """
    action: str
    """
    The id of the operation, such as `stopNode`.
    """
    cluster: NotRequired[str]
    target: NotRequired[str]
    """
    The node, disk, token or other thing that the request names.
    """
    options: NotRequired[str]
    """
    Such as `emptyDisk` or `role=viewer`.
    """
    command: NotRequired[list[str]]
    """
    The command of an `exec`. Only an admin gets it.
    """
    path: NotRequired[str]
    """
    The path of a copy on the node. Only an admin gets it.
    """
    refusal: NotRequired[str]
    """
    The code of the problem, if the request has ended in one.
    """
    skipped: NotRequired[int]
    """
    Earlier refusals of this caller that came too fast for an entry.
    """


class BuiltImage(TypedDict):
    sha256: str
    """
    The SHA-256 of the pack that has the context.
    """
    image: str
    """
    The image that was built from this pack.
    """
    command: NotRequired[list[str]]
    """
    The `ENTRYPOINT` and the `CMD` of the image. Only Kubernetes needs them.
    """
    stopSignal: NotRequired[str]
    """
    The `STOPSIGNAL` of the image. Only Kubernetes needs it.
    """
    volumes: NotRequired[list[str]]
    """
    The `VOLUME`s of the image. Only Kubernetes needs them.
    """


class ClusterOlderStore(TypedDict):
    """
    Set if a disk has shown that the store is an older copy, until the next request that applies a spec.
    """

    message: str
    awaitsSpec: bool
    """
    Whether Skep changes no node until a request applies a spec.
    """


class ClusterFileGroupsReady(TypedDict):
    """
    When the program counts as ready. By default, when it has run for one second or exited with 0.
    """

    tcp: NotRequired[int]
    """
    A port that must accept connections.
    """
    http: NotRequired[str]
    """
    A port and a path that must answer with 2xx, such as ':80/health'.
    """
    log: NotRequired[str]
    """
    A text that the program must print. Unlike the other checks, this one cannot repeat.
    """
    command: NotRequired[str | list[str | float | bool]]
    """
    A command that must exit with 0. It runs where the program runs.
    """
    within: NotRequired[Literal[0] | str]
    """
    Max time to become ready, from the start or from the end of the last fault. A run allows at most 280 s. Default: 1m.
    """


class ClusterFileGroupsIamRole(TypedDict):
    """
    The IAM role whose credentials the program gets. Only the construct can fill this in, for `roleOf`.
    """

    arn: str
    """
    The ARN of the role.
    """
    region: str
    """
    The region of the stack, which becomes `AWS_REGION`.
    """


class ClusterFileGroupsBuild(TypedDict):
    """
    A folder with a Dockerfile, such as `.`, or the fields that Compose has. Skep builds it, and uses the result like an `image`. Processes run `command` with the computer’s own programs instead.
    """

    context: NotRequired[str]
    """
    The folder whose files the build gets. By default, that of this file.
    """
    dockerfile: NotRequired[str]
    """
    The path of the Dockerfile, relative to `context`. By default, `Dockerfile`.
    """
    args: NotRequired[dict[str, str | int | bool] | list[str]]
    """
    Values for the `ARG` lines of the Dockerfile. They are not secret: results, logs and the image show them.
    """
    target: NotRequired[str]
    """
    The stage to build. By default, the last one.
    """


ClusterFileGroupsPublic = TypedDict(
    'ClusterFileGroupsPublic',
    {
        'ports': list[int | str],
        'from': list[str],
        'elasticIps': NotRequired[int],
    },
)


class ClusterFileGroupsMembers(TypedDict):
    """
    Makes the nodes join and leave one at a time. Each command runs where the program of another member runs.
    """

    join: NotRequired[str | list[str | float | bool]]
    """
    Adds `$SKEP_MEMBER`, before its program starts.
    """
    leave: NotRequired[str | list[str | float | bool]]
    """
    Removes `$SKEP_MEMBER`, before its program stops for good.
    """
    forget: NotRequired[str | list[str | float | bool]]
    """
    Runs after the program of `$SKEP_MEMBER` has stopped.
    """
    within: NotRequired[Literal[0] | str]
    """
    For how long Skep repeats a command that fails. One try gets half of that. By default, 60 s.
    """


ClusterFilePublic = TypedDict(
    'ClusterFilePublic',
    {
        'from': list[str],
        'elasticIps': NotRequired[int],
    },
)


class ClusterFileNetworkLatency(TypedDict):
    """
    One-way latency between machines. Set one value for all pairs of slots, a range from which each pair gets a fixed value, or a list of AWS regions. Default: 0s.
    """

    min: Literal[0] | str
    """
    Min one-way latency.
    """
    max: Literal[0] | str
    """
    Max one-way latency.
    """


class ClusterFileNetworkLinksDefault(TypedDict):
    """
    Link rates for machines that have no other entry.
    """

    up: NotRequired[float | str]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    down: NotRequired[float | str]
    """
    Max download rate of the machine's link, including IP headers.
    """


class ClusterFileNetworkLinksByRole(TypedDict):
    up: NotRequired[float | str]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    down: NotRequired[float | str]
    """
    Max download rate of the machine's link, including IP headers.
    """


class ClusterFileNetworkLinksByGroup(TypedDict):
    up: NotRequired[float | str]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    down: NotRequired[float | str]
    """
    Max download rate of the machine's link, including IP headers.
    """


class ClusterFileNetworkLinksBySlot(TypedDict):
    up: NotRequired[float | str]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    down: NotRequired[float | str]
    """
    Max download rate of the machine's link, including IP headers.
    """


class ClusterFileNetworkLinks(TypedDict):
    """
    Rates of the machines' links. A machine without a matching entry has no limit.
    """

    default: NotRequired[ClusterFileNetworkLinksDefault]
    """
    Link rates for machines that have no other entry.
    """
    byRole: NotRequired[dict[Role, ClusterFileNetworkLinksByRole]]
    """
    Link rates per role. An entry replaces `default`.
    """
    byGroup: NotRequired[dict[str, ClusterFileNetworkLinksByGroup]]
    """
    Link rates per group of `cluster.groups`. An entry replaces `byRole` and `default`.
    """
    bySlot: NotRequired[dict[SlotName, ClusterFileNetworkLinksBySlot]]
    """
    Link rates per slot. An entry replaces all others.
    """


class ClusterFilePlacement(TypedDict):
    """
    Instance types and zones. By default, the aws runner chooses. Other runners ignore a number of zones, and refuse the rest.
    """

    instanceTypes: NotRequired[list[str]]
    """
    Instance types, in order of preference.
    """
    zones: NotRequired[int | list[str]]
    """
    The number of zones, or the names of the zones that the slots are assigned to in turn. With a number, a new deployment takes the first zones of its region. An existing one needs at least that many, and the nodes use all of them. On AWS, only a peer or a program without a disk can move to another zone later, because other nodes keep their addresses.
    """


ClusterName: TypeAlias = str
"""
Name of a cluster. Names can be reused, but uids cannot.
"""


ClusterSpecGroupsFile: TypeAlias = str


class ClusterSpecGroupsReady(TypedDict):
    """
    When the program counts as ready. By default, when it has run for one second or exited with 0.
    """

    tcp: NotRequired[int]
    """
    A port that must accept connections.
    """
    http: NotRequired[str]
    """
    A port and a path that must answer with 2xx, such as ':80/health'.
    """
    log: NotRequired[str]
    """
    A text that the program must print. Unlike the other checks, this one cannot repeat.
    """
    command: NotRequired[str | list[str | float | bool]]
    """
    A command that must exit with 0. It runs where the program runs.
    """
    withinMs: int
    """
    Max time to become ready, from the start or from the end of the last fault. A run allows at most 280 s.
    """


class ClusterSpecGroupsIamRole(TypedDict):
    """
    The IAM role whose credentials the program gets. Only the construct can fill this in, for `roleOf`.
    """

    arn: str
    """
    The ARN of the role.
    """
    region: str
    """
    The region of the stack, which becomes `AWS_REGION`.
    """


ClusterSpecGroupsVolume: TypeAlias = str


ClusterSpecGroupsInstanceType: TypeAlias = str


ClusterSpecGroupsPublic = TypedDict(
    'ClusterSpecGroupsPublic',
    {
        'ports': list[int | str],
        'from': list[str],
        'elasticIps': NotRequired[int],
    },
)


class ClusterSpecGroupsMembers(TypedDict):
    """
    Makes the nodes join and leave one at a time. Each command runs where the program of another member runs.
    """

    join: NotRequired[str | list[str | float | bool]]
    """
    Adds `$SKEP_MEMBER`, before its program starts.
    """
    leave: NotRequired[str | list[str | float | bool]]
    """
    Removes `$SKEP_MEMBER`, before its program stops for good.
    """
    forget: NotRequired[str | list[str | float | bool]]
    """
    Runs after the program of `$SKEP_MEMBER` has stopped.
    """
    withinMs: NotRequired[int]
    """
    For how long Skep repeats a command that fails. One try gets half of that. By default, 60 s.
    """


ClusterSpecGroupsAfterItem: TypeAlias = str


class ClusterSpecPacks(TypedDict):
    id: str
    """
    The SHA-256 of the pack, which is a .tar.gz file.
    """
    sha256: str
    """
    The SHA-256 of a single file. For a folder, the same as `id`.
    """


ClusterSpecPublic = TypedDict(
    'ClusterSpecPublic',
    {
        'from': list[str],
        'elasticIps': NotRequired[int],
    },
)


class ClusterSpecBuildContext(TypedDict):
    context: NotRequired[str]
    """
    The folder whose files the build gets. By default, that of this file.
    """
    dockerfile: NotRequired[str]
    """
    The path of the Dockerfile, relative to `context`. By default, `Dockerfile`.
    """
    args: NotRequired[dict[str, str | int | bool] | list[str]]
    """
    Values for the `ARG` lines of the Dockerfile. They are not secret: results, logs and the image show them.
    """
    target: NotRequired[str]
    """
    The stage to build. By default, the last one.
    """


class DesiredState(TypedDict):
    """
    The latest request to stop or to start a program.
    """

    isStopped: bool
    atMs: int


class DiskUsage(TypedDict):
    usedBytes: float
    totalBytes: float
    """
    On a local runner, all nodes share the computer’s file system.
    """
    emptyData: NotRequired[dict[str, Any]]
    """
    Set while the program of an image has no file on its disk.
    """
    problem: NotRequired[str]
    """
    Why the file system is smaller than its volume.
    """


class DownloadSettings(TypedDict):
    stopped: bool
    """
    A stopped torrent keeps its data, but transfers nothing.
    """
    uploadBytesPerSecond: int
    """
    Max upload rate. 0 means unlimited.
    """
    downloadBytesPerSecond: int
    """
    Max download rate. 0 means unlimited.
    """
    ratio: NotRequired[float]
    """
    Replaces the ratio of the seedbox for this torrent.
    """


FaultDegradePort: TypeAlias = int


FaultPartitionPort: TypeAlias = int


class IndexStatus(TypedDict):
    rows: int
    """
    Number of torrents that the index node knows.
    """
    isCaughtUp: bool
    """
    False until a new index node has copied the rows of another.
    """


InfoHash: TypeAlias = str


class InstanceCounters(TypedDict):
    type: str
    cpuMs: float
    stealMs: float
    exceeded: dict[str, float]


class IssuedToken(TypedDict):
    name: str
    role: Literal['viewer', 'operator', 'admin']
    createdAtMs: NotRequired[float]
    """
    The time of the creation, or of the last rotation.
    """
    createdBy: NotRequired[str]
    """
    Missing for the two tokens that the control API begins with.
    """
    expiresAtMs: NotRequired[float]
    isExpired: bool
    token: str
    """
    The secret. No other call returns it.
    """


class KernelFacts(TypedDict):
    """
    The kernel that shapes the network, and how it delays packets.
    """

    release: str
    congestionControl: str
    delay: Literal['netem', 'nfqueue']


class Lease(TypedDict):
    term: int
    holder: NotRequired[str]
    held: bool
    untilMs: NotRequired[float]


class MachinePlacement(TypedDict):
    instanceType: NotRequired[str]
    zone: NotRequired[str]


class NetworkSpecLinksDefault(TypedDict):
    """
    Link rates for machines that have no other entry.
    """

    upBytesPerSecond: NotRequired[float]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    downBytesPerSecond: NotRequired[float]
    """
    Max download rate of the machine's link, including IP headers.
    """


class NetworkSpecLinksByRole(TypedDict):
    upBytesPerSecond: NotRequired[float]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    downBytesPerSecond: NotRequired[float]
    """
    Max download rate of the machine's link, including IP headers.
    """


class NetworkSpecLinksByGroup(TypedDict):
    upBytesPerSecond: NotRequired[float]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    downBytesPerSecond: NotRequired[float]
    """
    Max download rate of the machine's link, including IP headers.
    """


class NetworkSpecLinksBySlot(TypedDict):
    upBytesPerSecond: NotRequired[float]
    """
    Max upload rate of the machine's link, including IP headers.
    """
    downBytesPerSecond: NotRequired[float]
    """
    Max download rate of the machine's link, including IP headers.
    """


class NetworkSpecLinks(TypedDict):
    """
    Rates of the machines' links. A machine without a matching entry has no limit.
    """

    default: NotRequired[NetworkSpecLinksDefault]
    """
    Link rates for machines that have no other entry.
    """
    byRole: NotRequired[dict[Role, NetworkSpecLinksByRole]]
    """
    Link rates per role. An entry replaces `default`.
    """
    byGroup: NotRequired[dict[str, NetworkSpecLinksByGroup]]
    """
    Link rates per group of `cluster.groups`. An entry replaces `byRole` and `default`.
    """
    bySlot: NotRequired[dict[SlotName, NetworkSpecLinksBySlot]]
    """
    Link rates per slot. An entry replaces all others.
    """


class NetworkSpecLatencyMsMinMs(TypedDict):
    minMs: float
    """
    Min one-way latency.
    """
    maxMs: float
    """
    Max one-way latency.
    """


NodeAppliedFault: TypeAlias = str


class NodeClient(TypedDict):
    name: Literal[
        'skep', 'transmission', 'qbittorrent', 'aria2', 'libtorrent', 'custom'
    ]
    version: NotRequired[str]


class NodeTally(TypedDict):
    sentBytes: float
    sentToAttackersBytes: float
    creditBytes: float
    honestBans: float


NodeHealth: TypeAlias = Literal[
    'healthy',
    'starting',
    'restarting',
    'unready',
    'crashing',
    'paused',
    'silent',
    'stopping',
    'stopped',
    'failed',
    'dead',
]
"""
Combines the states of the machine, its reports and its program.
"""


class NodeLoad(TypedDict):
    forMs: float
    """
    The length of the period that the other fields cover. It ended just before the report.
    """
    waiting: float
    """
    The mean number of threads that waited for a core, in the program and in all commands beside it.
    """
    running: float
    """
    The mean number of those threads that ran.
    """
    ownCores: float
    """
    The same without the workload.
    """
    busyCores: float
    """
    The same for all work on the computer.
    """
    cores: float
    """
    The number of cores on which the node may run, or the CPU quota around Skep while that throttles.
    """
    computer: str
    """
    The same for all nodes that share a kernel.
    """


NodeState: TypeAlias = Literal[
    'launching', 'joined', 'serving', 'stopping', 'dead', 'failed', 'stopped'
]


class NodeStatus(TypedDict):
    """
    What the commands and the dashboard say about a node.
    """

    state: Literal[
        'missing',
        'crashing',
        'dead',
        'down',
        'cut',
        'paused',
        'suspected',
        'silent',
        'unready',
        'starting',
        'removed',
        'stopped',
        'finished',
        'serving',
    ]
    reason: NotRequired[str]


NodeTrafficLatenessItem: TypeAlias = int


NodeTraffic = TypedDict(
    'NodeTraffic',
    {
        'sentBytes': float,
        'receivedBytes': float,
        'from': dict[str, float],
        'lateness': NotRequired[list[NodeTrafficLatenessItem]],
    },
)


PlacementInstanceType: TypeAlias = str


PlacementZone: TypeAlias = str


class Placement(TypedDict):
    instanceTypes: NotRequired[list[PlacementInstanceType]]
    """
    Instance types, in order of preference.
    """
    zones: NotRequired[int | list[PlacementZone]]
    """
    The number of zones, or the names of the zones that the slots are assigned to in turn. With a number, a new deployment takes the first zones of its region. An existing one needs at least that many, and the nodes use all of them. On AWS, only a peer or a program without a disk can move to another zone later, because other nodes keep their addresses.
    """


class ProgramStatusDownload(TypedDict):
    """
    The result of the latest download of a new version. With `update`, the node has fetched it in advance.
    """

    specVersion: int
    update: NotRequired[int]
    problem: NotRequired[str]


ProgramStatusAppliedFault: TypeAlias = str


class ProgramStatusFailures(TypedDict):
    """
    The failures of the current version on this machine.
    """

    count: int
    lastAgoMs: float


class ProgramStatusMembershipResult(TypedDict):
    """
    The result of the latest command of `members` that this node has run.
    """

    id: str
    problem: NotRequired[str]


class ProgramStatusLeader(TypedDict):
    """
    The latest answer of the command `leader`, and the time since that began.
    """

    isLeader: bool
    agoMs: float


class ProgramStatusOverdue(TypedDict):
    ageMs: float
    isRepeated: bool


ProgramStatusScriptName: TypeAlias = str


class ProgramStatusWorkload(TypedDict):
    """
    The operations that this node has finished.
    """

    acknowledged: int
    unknown: int
    reads: int


class ReasonGrowth(TypedDict):
    kind: Literal['growth']
    tookMs: NotRequired[float]


class ReasonHeld(TypedDict):
    kind: Literal['held']
    every: Literal['value', 'sample']
    count: NotRequired[int]


class ReasonInBoundsRange(TypedDict):
    low: float | str
    high: float | str
    count: int
    observations: NotRequired[int]


class ReasonInBounds(TypedDict):
    kind: Literal['in-bounds']
    range: ReasonInBoundsRange
    reachedAtMs: NotRequired[float]
    isLost: NotRequired[bool]


class ReasonInvariant(TypedDict):
    kind: Literal['invariant']
    invariant: str
    detail: str


class ReasonMessages(TypedDict):
    kind: Literal['messages']
    problem: Literal['unreached', 'too-few', 'none-received']
    message: str


class ReasonMissingData(TypedDict):
    kind: Literal['missing-data']
    message: str


class ReasonProgram(TypedDict):
    kind: Literal['program']
    message: str
    cause: NotRequired[Literal['exit', 'not-ready', 'output', 'start']]
    ending: NotRequired[str]
    crash: NotRequired[str]


class ReasonRecoveryRange(TypedDict):
    low: float | str
    high: float | str
    count: int
    observations: NotRequired[int]


class ReasonWorkload(TypedDict):
    kind: Literal['workload']
    problem: str
    message: str
    isReadEmpty: NotRequired[bool]


class RecordedDetail(TypedDict):
    """
    A node's pieces and upload queue, which hold until its next detail. The peer 3 is peer-3.
    """

    pieceCount: int
    """
    0 while the node has no metadata.
    """
    bitfield: str
    """
    One bit per piece, highest bit first, in base64. Above 2,048 pieces, each of 2,048 bits stands for a run of pieces, and is set if the node has them all.
    """
    served: NotRequired[list[list[str | float]]]
    """
    A list of peer, bytes per second and reason for each upload.
    """
    waiting: NotRequired[dict[str, list[str | float]]]
    """
    The peers that wait for an upload, by reason.
    """
    links: NotRequired[list[list[str | float]]]
    """
    Sender and bytes per second, for senders that report no uploads.
    """


RedeploymentState: TypeAlias = Literal[
    'stopping', 'launching', 'booting', 'joining', 'serving', 'complete', 'cancelled'
]


class RedeploymentTimes(TypedDict):
    askedMs: float
    acceptedMs: float
    goneMs: NotRequired[float]
    launchingMs: NotRequired[float]
    launchedMs: NotRequired[float]
    bootedMs: NotRequired[float]
    joinedMs: NotRequired[float]
    servingMs: NotRequired[float]
    completeMs: NotRequired[float]
    cancelledMs: NotRequired[float]


RegionName: TypeAlias = Literal[
    'af-south-1',
    'ap-east-1',
    'ap-east-2',
    'ap-northeast-1',
    'ap-northeast-2',
    'ap-northeast-3',
    'ap-south-1',
    'ap-south-2',
    'ap-southeast-1',
    'ap-southeast-2',
    'ap-southeast-3',
    'ap-southeast-4',
    'ap-southeast-5',
    'ap-southeast-7',
    'ca-central-1',
    'ca-west-1',
    'eu-central-1',
    'eu-central-2',
    'eu-north-1',
    'eu-south-1',
    'eu-south-2',
    'eu-west-1',
    'eu-west-2',
    'eu-west-3',
    'il-central-1',
    'me-central-1',
    'me-south-1',
    'mx-central-1',
    'sa-east-1',
    'us-east-1',
    'us-east-2',
    'us-west-1',
    'us-west-2',
]
"""
An AWS region, for instance eu-central-1.
"""


class Revision(TypedDict):
    """
    The images and settings of a machine at its launch.
    """

    image: str
    """
    Skep’s image. On processes, the hash of the agent’s program. Its change outdates no machine of a program.
    """
    groupImage: NotRequired[str]
    """
    The image of the node’s group.
    """
    instanceTypes: NotRequired[list[str]]
    """
    The types from which EC2 could choose.
    """
    ami: NotRequired[str]
    """
    The AMI, if the user has declared one.
    """
    defaultAmi: NotRequired[str]
    """
    The AMI, if the user has declared none. Its change outdates no machine.
    """


class Risk(TypedDict):
    parameter: Literal['allowEmptyMembers', 'allowOtherProject']
    """
    The parameter that accepts the risk.
    """
    text: str


Role: TypeAlias = Literal['bootstrap', 'index', 'peer', 'program']


class RunRecordVersions(TypedDict):
    skep: str


class RunRecordExpectationRecovery(TypedDict):
    tookMs: NotRequired[float]


class RunRecordNodesHistoryOverdue(TypedDict):
    atMs: float
    isRepeated: bool


class RunRecordNodesHistoryState(TypedDict):
    state: Literal['starting', 'ready', 'silent', 'down', 'finished', 'left']
    fromMs: float
    untilMs: float


class RunRecordNodesHistoryQuietTime(TypedDict):
    fromMs: float
    untilMs: float


class RunRecordCoverage(TypedDict):
    withValue: int
    nodes: int
    skipped: NotRequired[int]
    old: NotRequired[int]
    isInfinite: NotRequired[Literal[True]]
    gap: NotRequired[str]


class RunRecordDistributions(TypedDict):
    count: float
    percentiles: list[float]


class RunRecordAssertion(TypedDict):
    message: str
    place: str
    hasHeld: bool


class RunRecordAction(TypedDict):
    entry: str
    action: str
    plannedMs: float
    atMs: float
    lateMs: float
    forMs: NotRequired[float]


class RunRecordGroupClient(TypedDict):
    name: Literal[
        'skep', 'transmission', 'qbittorrent', 'aria2', 'libtorrent', 'custom'
    ]
    version: NotRequired[str]


class RunRecordGroup(TypedDict):
    name: str
    downloads: int
    client: NotRequired[RunRecordGroupClient]
    strategy: NotRequired[str]


class RunRecordDownloadCounts(TypedDict):
    honest: int
    late: int
    attacker: int


RunRecordEdge = TypedDict(
    'RunRecordEdge',
    {
        'from': str,
        'to': str,
        'latencyMs': float,
    },
)


class RunRecordMessagesLeftOut(TypedDict):
    warmUp: int
    open: int
    noAudience: int


class RunRecordMessagesCurveItem(TypedDict):
    delayMs: float
    share: float


class RunRecordMessagesOverTimeItem(TypedDict):
    atMs: float
    reach: float
    medianMs: NotRequired[float]
    p90Ms: NotRequired[float]


class RunRecordMessagesByRegionItem(TypedDict):
    region: str
    reach: float
    medianMs: NotRequired[float]
    p90Ms: NotRequired[float]


class RunRecordMessages(TypedDict):
    withinMs: float
    endMs: float
    isCutShort: NotRequired[Literal[True]]
    measured: int
    leftOut: RunRecordMessagesLeftOut
    expected: int
    delivered: int
    clockErrorMs: float
    curve: list[RunRecordMessagesCurveItem]
    overTime: list[RunRecordMessagesOverTimeItem]
    byRegion: list[RunRecordMessagesByRegionItem]


class RunRecordLoad(TypedDict):
    forMs: float
    busyShare: float
    waitShare: NotRequired[float]
    memoryShare: float
    isRoot: NotRequired[bool]


class RunRecordStarvedItem(TypedDict):
    fromMs: float
    untilMs: float
    delayMs: NotRequired[float]


class RunRecordLateness(TypedDict):
    packets: float
    medianMs: float
    p99Ms: float


class RunRecordFault(TypedDict):
    atMs: float
    kind: Literal[
        'crash',
        'stop',
        'pause',
        'restart',
        'partition',
        'degrade',
        'clock',
        'disk',
        'move',
        'reset',
        'custom',
        'update',
    ]
    words: str
    nodes: list[str]
    forMs: float
    lateMs: NotRequired[float]
    confirmedAtMs: NotRequired[float]
    name: NotRequired[str]
    hasHappened: NotRequired[bool]
    problem: NotRequired[str]
    cutsPower: NotRequired[Literal[True]]
    losesDisk: NotRequired[Literal[True]]
    madeWith: NotRequired[list[str]]


class RunRecordHealing(TypedDict):
    faults: int
    lastFaultEndedMs: float
    healedAfterMs: NotRequired[float]
    awaited: NotRequired[bool]
    redeployments: int


class RunRecordViolation(TypedDict):
    invariant: str
    atMs: float
    detail: str


class RunSampleTorrent(TypedDict):
    infoHash: InfoHash
    state: str
    haveBytes: float
    downloadRate: float
    uploadRate: float
    downloadedBytes: float
    uploadedBytes: float
    wastedBytes: float
    peers: int
    detail: NotRequired[RecordedDetail]


class RunSettingsWatch(TypedDict):
    group: str
    """
    The group whose nodes watch.
    """
    name: str
    """
    The name of the metric.
    """
    atLeast: NotRequired[float]
    """
    The lower bound.
    """
    atMost: NotRequired[float]
    """
    The upper bound.
    """


RunSettingsUsageMetric: TypeAlias = str


RunSettingsCaptureNode: TypeAlias = str


class RunSettingsCapture(TypedDict):
    """
    Saves the packets of programs, for `skep run --capture`.
    """

    nodes: list[RunSettingsCaptureNode]
    """
    The names of programs, or of their groups.
    """
    folder: str
    """
    The folder that gets a file NODE.pcap for each.
    """


class RunSettingsEntryLog(TypedDict):
    """
    Makes programs report each observation and message with its time.
    """

    clock: Literal['shared', 'estimated']
    """
    Nodes on one computer share a clock. Others estimate that of the control API.
    """
    hasMessages: bool
    """
    Whether the lines with `sent` and `received` count.
    """


class RunSettings(TypedDict):
    """
    What a run needs from its own cluster. Only the owner `run` can set it.
    """

    isKept: NotRequired[Literal[True]]
    """
    Lets the cluster outlive the control API, as `skep run --keep` needs.
    """
    isRehearsal: NotRequired[Literal[True]]
    """
    Gives the programs disks and repeated checks, as an update needs. The disks end with the cluster.
    """
    watches: NotRequired[list[RunSettingsWatch]]
    """
    Bounds of metrics of groups. A node emits `metric-crossed` when a value crosses one.
    """
    usageMetrics: NotRequired[list[RunSettingsUsageMetric]]
    """
    Metrics of programs that Skep measures, such as `app.cpuMs` and `app.memoryBytes`.
    """
    capture: NotRequired[RunSettingsCapture]
    """
    Saves the packets of programs, for `skep run --capture`.
    """
    entryLog: NotRequired[RunSettingsEntryLog]
    """
    Makes programs report each observation and message with its time.
    """


class RunTarget(TypedDict):
    cluster: ClusterName
    shape: dict[str, Any]
    awaitsUpdate: NotRequired[Literal[True]]


class SearchResult(TypedDict):
    infoHash: InfoHash
    name: str
    lengthBytes: float
    fileCount: int
    seeds: int
    """
    Number of the cluster’s peers that seed the torrent now.
    """
    magnet: str
    """
    Names some of those seeds, so a download needs no tracker or DHT.
    """


SlotName: TypeAlias = str
"""
A place in the cluster: a role or the group of a program, and a number, such as bootstrap-2.
"""


class StrategyStatus(TypedDict):
    metrics: dict[str, float | str]
    """
    The latest value of each metric that the strategy has recorded.
    """
    failure: NotRequired[str]
    """
    Why the strategy stopped. The node then uses Skep's defaults.
    """


class Token(TypedDict):
    name: str
    role: Literal['viewer', 'operator', 'admin']
    createdAtMs: NotRequired[float]
    """
    The time of the creation, or of the last rotation.
    """
    createdBy: NotRequired[str]
    """
    Missing for the two tokens that the control API begins with.
    """
    expiresAtMs: NotRequired[float]
    isExpired: bool


class TorrentHolding(TypedDict):
    """
    The state of one torrent on one node.
    """

    infoHash: str
    name: NotRequired[str]
    state: Literal['metadata', 'checking', 'downloading', 'seeding', 'stopped', 'error']
    message: NotRequired[str]
    lengthBytes: float
    haveBytes: float
    downloadRate: float
    uploadRate: float
    downloadedBytes: float
    uploadedBytes: float
    wastedBytes: float
    corruptBytes: NotRequired[float]
    peers: int
    seconds: NotRequired[float]
    firstPeerMs: NotRequired[float]
    sha256: NotRequired[str]
    path: NotRequired[str]
    importId: NotRequired[float]


class TorrentSettings(TypedDict):
    stopped: bool
    """
    A stopped torrent keeps its data, but transfers nothing.
    """
    uploadBytesPerSecond: int
    """
    Max upload rate. 0 means unlimited.
    """
    downloadBytesPerSecond: int
    """
    Max download rate. 0 means unlimited.
    """


class Update(TypedDict):
    id: int
    """
    Counts the updates of the cluster.
    """
    state: Literal['running', 'stopping', 'complete', 'failed', 'cancelled']
    """
    An update that is `stopping` starts no more replacements. It will fail, or be cancelled.
    """
    startedAtMs: float
    endedAtMs: NotRequired[float]
    pending: list[str]
    """
    The old machines that the update has not replaced yet.
    """
    starting: list[str]
    """
    The new machines that are not healthy yet.
    """
    done: list[str]
    """
    The new machines that have become healthy.
    """
    toAdd: list[SlotName]
    """
    The nodes that the update has not added yet.
    """
    toRemove: list[SlotName]
    """
    The nodes that the update has not removed yet.
    """
    removed: list[SlotName]
    """
    The nodes that the update has told to leave.
    """
    killed: list[str]
    """
    The machines whose programs did not end within `stopGracePeriod`.
    """
    warnings: list[str]
    """
    Problems that have not stopped the update, such as a disk that did not grow.
    """
    message: NotRequired[str]
    """
    Why the update waits, or why it has failed.
    """
    log: NotRequired[str]
    """
    The end of the log of the machine that did not become healthy.
    """


class ClusterMissingImage(TypedDict):
    image: str
    slots: list[SlotName]


class ClusterNewerAmi(TypedDict):
    """
    Set if the last deployment has found a newer default AMI than the machines of `slots` have. They are not outdated, so only an update that selects them replaces them.
    """

    id: str
    slots: list[SlotName]


class ClusterEvent(TypedDict):
    sequence: int
    cluster: ClusterName
    atMs: float
    happenedAtMs: NotRequired[float]
    lamport: int
    kind: str
    slot: NotRequired[SlotName]
    generation: NotRequired[int]
    data: dict[str, str | float | bool]


class ClusterFileGroups(TypedDict):
    count: NotRequired[int | str]
    """
    Number of nodes. A group of peers can also have a share of `peers`, such as `30%`. Default: 1.
    """
    command: NotRequired[str | list[str | float | bool]]
    """
    The program that these nodes run: a shell command, or a list of a program and its arguments. For the client `custom`, it downloads `$TORRENT` into `$FOLDER`.
    """
    files: NotRequired[list[str]]
    """
    Files and folders, relative to this file. Each node gets a copy in `SKEP_FILES`, where `command` starts.
    """
    env: NotRequired[dict[str, str | float | bool]]
    """
    More environment variables for the command.
    """
    ready: NotRequired[ClusterFileGroupsReady]
    """
    When the program counts as ready. By default, when it has run for one second or exited with 0.
    """
    preStop: NotRequired[str | list[str | float | bool]]
    """
    A command that runs before each planned stop, where the program runs. Its time counts towards `stopGracePeriod`.
    """
    iamRole: NotRequired[ClusterFileGroupsIamRole]
    """
    The IAM role whose credentials the program gets. Only the construct can fill this in, for `roleOf`.
    """
    scrape: NotRequired[str]
    """
    The port and path of the program's Prometheus endpoint, such as ':2379/metrics'.
    """
    metrics: NotRequired[dict[str, str]]
    """
    The Prometheus series to keep, each under a short name: `{ leader: etcd_server_is_leader }`.
    """
    region: NotRequired[RegionName]
    """
    Puts all these nodes in one region. Needs `regions` in the network’s latency.
    """
    image: NotRequired[str]
    """
    The image that runs `command`, or else its own command. On Docker, pull it first.
    """
    build: NotRequired[str | ClusterFileGroupsBuild]
    """
    A folder with a Dockerfile, such as `.`, or the fields that Compose has. Skep builds it, and uses the result like an `image`. Processes run `command` with the computer’s own programs instead.
    """
    user: NotRequired[str]
    """
    The user that owns `SKEP_DATA` and runs all commands of the group.
    """
    volumes: NotRequired[list[str]]
    """
    Folders of the image to keep on the node’s disk, in addition to each `VOLUME` that it declares.
    """
    serviceAccount: NotRequired[str]
    """
    On Kubernetes, the service account of these pods. On EKS, it gives the program an IAM role.
    """
    secrets: NotRequired[dict[str, str]]
    """
    Files that the program finds in `SKEP_SECRETS`, each with its source. With `$SKEP_SLOT` in a source, each node gets its own.
    """
    instanceTypes: NotRequired[list[str]]
    """
    On AWS, the instance types of these nodes, in order of preference. They replace those of `placement`.
    """
    nat: NotRequired[Literal['full-cone', 'restricted', 'port-restricted', 'symmetric']]
    """
    Puts each of these nodes behind its own NAT of this kind.
    """
    strategy: NotRequired[str]
    """
    A TypeScript file that replaces decisions of the engine. The path is relative to this file.
    """
    params: NotRequired[dict[str, float | bool | str]]
    """
    Parameters of the strategy: numbers, booleans or texts.
    """
    upload: NotRequired[float | str]
    """
    Replaces the cluster’s upload limit for these peers.
    """
    disk: NotRequired[str]
    """
    The minimum size of the disk that keeps `SKEP_DATA` in a lasting cluster. By default, 10GiB. With `none`, each machine gets an empty folder.
    """
    public: NotRequired[ClusterFileGroupsPublic]
    """
    Opens ports of these programs to computers outside the cluster. Only a stack on AWS does that.
    """
    members: NotRequired[ClusterFileGroupsMembers]
    """
    Makes the nodes join and leave one at a time. Each command runs where the program of another member runs.
    """
    leader: NotRequired[str | list[str | float | bool]]
    """
    A command that exits with 0 on the node that leads. An update takes that node last, and it has the metric `isLeader`.
    """
    after: NotRequired[list[str]]
    """
    Groups of programs. This group first starts when all their nodes are ready.
    """
    stopGracePeriod: NotRequired[Literal[0] | str]
    """
    How long the program may take to end in a planned stop, before Skep kills it. By default, 10 s.
    """
    minReady: NotRequired[Literal[0] | str]
    """
    How long a new program must stay ready before an update goes on. By default, 10 s, or 30 s on AWS.
    """
    maxUnavailable: NotRequired[int | str]
    """
    Number or share of this program’s machines that a rolling update replaces at once. By default, 1.
    """
    client: NotRequired[
        Literal['skep', 'transmission', 'qbittorrent', 'aria2', 'libtorrent', 'custom']
    ]
    """
    The BitTorrent client that these peers run.
    """
    attack: NotRequired[
        Literal[
            'free-ride',
            'collude',
            'slander',
            'whitewash',
            'sybil',
            'following-sybil',
            'hog',
            'corrupt',
            'flood',
            'eclipse',
        ]
    ]
    """
    The attack that these peers perform.
    """
    identities: NotRequired[int]
    """
    Addresses of each attacker, for attacks with many identities. By default, 100.
    """
    subnets: NotRequired[int]
    """
    /24 networks that hold the identities of each attacker. By default, 10.
    """


class ClusterFileNetworkLatency1(TypedDict):
    """
    One-way latency between machines. Set one value for all pairs of slots, a range from which each pair gets a fixed value, or a list of AWS regions. Default: 0s.
    """

    regions: list[RegionName]
    """
    AWS regions whose published latencies apply. Slots are assigned to them in turn, and the control API is in the first.
    """
    weights: NotRequired[dict[RegionName, int]]
    """
    Relative numbers of nodes, such as `{ us-east-1: 3 }`. The other regions have weight 1.
    """


class ClusterFileNetworkTopologyEdges(TypedDict):
    between: list[SlotName]
    """
    The two nodes.
    """
    latency: NotRequired[Literal[0] | str]
    """
    One-way latency. It replaces that of the network.
    """


class ClusterFileNetworkTopology(TypedDict):
    """
    Says which programs can reach each other. Default: all.
    """

    shape: NotRequired[Literal['line', 'ring', 'star']]
    """
    Connects the nodes in order. The first is the centre of a star.
    """
    random: NotRequired[int]
    """
    The mean degree of a connected random graph.
    """
    edges: NotRequired[list[list[SlotName] | ClusterFileNetworkTopologyEdges]]
    """
    Pairs of nodes.
    """
    groups: NotRequired[list[str]]
    """
    The groups in the graph. Other nodes reach everyone. Default: all programs.
    """


class ClusterFileNetwork(TypedDict):
    """
    Permanent latency, loss and link rates. Faults work without this field.
    """

    latency: NotRequired[
        Literal[0] | str | ClusterFileNetworkLatency | ClusterFileNetworkLatency1
    ]
    """
    One-way latency between machines. Set one value for all pairs of slots, a range from which each pair gets a fixed value, or a list of AWS regions. Default: 0s.
    """
    jitter: NotRequired[Literal[0] | str]
    """
    Each message gets an extra random delay between 0 and this value.
    """
    lossRate: NotRequired[float | str]
    """
    Fraction of sent packets that are lost, from 0 to 1. Datagrams are dropped; streams are delayed by retransmissions.
    """
    topology: NotRequired[Literal['line', 'ring', 'star'] | ClusterFileNetworkTopology]
    """
    Says which programs can reach each other. Default: all.
    """
    links: NotRequired[ClusterFileNetworkLinks]
    """
    Rates of the machines' links. A machine without a matching entry has no limit.
    """


class ClusterFile(TypedDict):
    name: NotRequired[ClusterName]
    """
    Name of the cluster.
    """
    bootstrap: NotRequired[int]
    """
    Number of bootstrap nodes. Prefer an odd number, because elections need a majority. By default, 3, or 0 in a cluster that has only programs.
    """
    index: NotRequired[int]
    """
    Number of index nodes. They answer searches. With two or more, search survives a failure. Default: 0.
    """
    peers: NotRequired[int]
    """
    Number of BitTorrent peers, which seed and download. Programs do not count. By default, 5. Beside programs, the default is the sum of the groups of peers.
    """
    groups: NotRequired[dict[str, ClusterFileGroups]]
    """
    Named sets of nodes. A group runs a program, or has peers with a strategy, a client or an attack. Groups of peers alternate in the last peer slots. The remaining peers form the group `others`.
    """
    strategy: NotRequired[Literal['skep', 'textbook']]
    """
    The rules of all honest peers that run Skep, and the base of each group’s strategy. `textbook` is BitTorrent without Skep’s additions. By default, `skep`.
    """
    sources: NotRequired[dict[str, str]]
    """
    The text of each strategy file, by its path. The `skep` command fills this in.
    """
    public: NotRequired[ClusterFilePublic]
    """
    Lets BitTorrent clients outside the cluster join its DHT, and download from its peers. Only a stack on AWS does that.
    """
    directory: NotRequired[str]
    """
    The folder in which groups without `files` start, on machines that have it. The paths of local secrets start there too. The `skep` command fills in the folder of this file.
    """
    seed: NotRequired[str]
    """
    The random seed for programs. By default, a random one.
    """
    restart: NotRequired[Literal['on-failure', 'never']]
    """
    Whether a program that fails starts again. By default, `on-failure`.
    """
    start: NotRequired[Literal['when-ready', 'on-request']]
    """
    When the file `SKEP_START` appears. By default, when all nodes are ready. A run sets `on-request`.
    """
    powerCuts: NotRequired[bool]
    """
    Gives each program its own disk, for power cuts and full disks. A run sets this if its timeline has such a fault.
    """
    shaping: NotRequired[Literal['kernel', 'client']]
    """
    `kernel` applies the network and its faults to every program of a node. It is the default for programs, NAT and a mix of clients that needs it. `client` uses the clients' own rate limits instead.
    """
    reputation: NotRequired[
        Literal['none', 'own', 'max-flow-2', 'eigentrust', 'shares']
    ]
    """
    The policy that decides which peers get upload first. By default, `shares`. Only the simulator can run `eigentrust`.
    """
    seedFor: NotRequired[Literal[0] | str]
    """
    How long a leech seeds a finished download before it leaves the swarm. By default, it stays.
    """
    heal: NotRequired[list[Role]]
    """
    Roles whose dead machines are redeployed. By default, all roles.
    """
    grace: NotRequired[Literal[0] | str]
    """
    Grace period: how long a node may be silent before it is declared dead. Set it higher than any pause that nodes should survive. Default: 6s.
    """
    lease: NotRequired[Literal[0] | str]
    """
    How long the leader's lease lasts unless it is renewed. Default: 5s.
    """
    watchdog: NotRequired[Literal[0] | str]
    """
    If no node has held the lease for this long, the control API replaces dead machines itself. Default: 15s.
    """
    reportInterval: NotRequired[Literal[0] | str]
    """
    Interval between an agent's reports to the control API. Above 500 nodes, or 100 with programs, peers and programs report less often. Default: 1s.
    """
    orphan: NotRequired[Literal[0] | str]
    """
    An agent exits if it cannot reach the control API for this long. By default, 1 minute, or 1 hour in a run on AWS. In a lasting cluster, programs have no limit by default, and on AWS and Kubernetes no node has one.
    """
    redeploymentsPerSlot: NotRequired[int]
    """
    Max redeployments of one slot in any 60 seconds. Default: 4.
    """
    redeploymentsPerCluster: NotRequired[int]
    """
    Max redeployments in any 60 seconds. Bootstrap nodes count separately from all other nodes. For a slot’s first redeployment, each other slot counts only once. Default: 20.
    """
    maxUnavailable: NotRequired[int | str]
    """
    Number or share of each group of peers that a rolling update replaces at once. By default, 25%.
    """
    upload: NotRequired[float | str]
    """
    Max payload upload rate of each peer. 0 means unlimited. Default: 0 B/s.
    """
    download: NotRequired[float | str]
    """
    Max payload download rate of each peer. 0 means unlimited. Default: 0 B/s.
    """
    network: NotRequired[ClusterFileNetwork]
    """
    Permanent latency, loss and link rates. Faults work without this field.
    """
    placement: NotRequired[ClusterFilePlacement]
    """
    Instance types and zones. By default, the aws runner chooses. Other runners ignore a number of zones, and refuse the rest.
    """
    setup: NotRequired[str]
    """
    A shell command that runs once on your computer, in the folder of this file, before anything starts. The control API does not accept it.
    """


class ClusterSpecGroups(TypedDict):
    count: int | str
    """
    Number of nodes. A group of peers can also have a share of `peers`, such as `30%`.
    """
    command: NotRequired[str | list[str | float | bool]]
    """
    The program that these nodes run: a shell command, or a list of a program and its arguments. For the client `custom`, it downloads `$TORRENT` into `$FOLDER`.
    """
    files: NotRequired[list[ClusterSpecGroupsFile]]
    """
    Files and folders, relative to this file. Each node gets a copy in `SKEP_FILES`, where `command` starts.
    """
    env: NotRequired[dict[str, str | float | bool]]
    """
    More environment variables for the command.
    """
    ready: NotRequired[ClusterSpecGroupsReady]
    """
    When the program counts as ready. By default, when it has run for one second or exited with 0.
    """
    preStop: NotRequired[str | list[str | float | bool]]
    """
    A command that runs before each planned stop, where the program runs. Its time counts towards `stopGracePeriod`.
    """
    iamRole: NotRequired[ClusterSpecGroupsIamRole]
    """
    The IAM role whose credentials the program gets. Only the construct can fill this in, for `roleOf`.
    """
    scrape: NotRequired[str]
    """
    The port and path of the program's Prometheus endpoint, such as ':2379/metrics'.
    """
    metrics: NotRequired[dict[str, str]]
    """
    The Prometheus series to keep, each under a short name: `{ leader: etcd_server_is_leader }`.
    """
    region: NotRequired[RegionName]
    """
    Puts all these nodes in one region. Needs `regions` in the network’s latency.
    """
    image: NotRequired[str]
    """
    The image that runs `command`, or else its own command. On Docker, pull it first.
    """
    build: NotRequired[str | ClusterSpecBuildContext]
    """
    A folder with a Dockerfile, such as `.`, or the fields that Compose has. Skep builds it, and uses the result like an `image`. Processes run `command` with the computer’s own programs instead.
    """
    user: NotRequired[str]
    """
    The user that owns `SKEP_DATA` and runs all commands of the group.
    """
    volumes: NotRequired[list[ClusterSpecGroupsVolume]]
    """
    Folders of the image to keep on the node’s disk, in addition to each `VOLUME` that it declares.
    """
    serviceAccount: NotRequired[str]
    """
    On Kubernetes, the service account of these pods. On EKS, it gives the program an IAM role.
    """
    secrets: NotRequired[dict[str, str]]
    """
    Files that the program finds in `SKEP_SECRETS`, each with its source. With `$SKEP_SLOT` in a source, each node gets its own.
    """
    instanceTypes: NotRequired[list[ClusterSpecGroupsInstanceType]]
    """
    On AWS, the instance types of these nodes, in order of preference. They replace those of `placement`.
    """
    nat: NotRequired[Literal['full-cone', 'restricted', 'port-restricted', 'symmetric']]
    """
    Puts each of these nodes behind its own NAT of this kind.
    """
    strategy: NotRequired[str]
    """
    A TypeScript file that replaces decisions of the engine. The path is relative to this file.
    """
    params: NotRequired[dict[str, float | bool | str]]
    """
    Parameters of the strategy: numbers, booleans or texts.
    """
    uploadBytesPerSecond: NotRequired[int]
    """
    Replaces the cluster’s upload limit for these peers.
    """
    disk: NotRequired[str]
    """
    The minimum size of the disk that keeps `SKEP_DATA` in a lasting cluster. By default, 10GiB. With `none`, each machine gets an empty folder.
    """
    public: NotRequired[ClusterSpecGroupsPublic]
    """
    Opens ports of these programs to computers outside the cluster. Only a stack on AWS does that.
    """
    members: NotRequired[ClusterSpecGroupsMembers]
    """
    Makes the nodes join and leave one at a time. Each command runs where the program of another member runs.
    """
    leader: NotRequired[str | list[str | float | bool]]
    """
    A command that exits with 0 on the node that leads. An update takes that node last, and it has the metric `isLeader`.
    """
    after: NotRequired[list[ClusterSpecGroupsAfterItem]]
    """
    Groups of programs. This group first starts when all their nodes are ready.
    """
    stopGracePeriodMs: NotRequired[int]
    """
    How long the program may take to end in a planned stop, before Skep kills it. By default, 10 s.
    """
    minReadyMs: NotRequired[int]
    """
    How long a new program must stay ready before an update goes on. By default, 10 s, or 30 s on AWS.
    """
    maxUnavailable: NotRequired[int | str]
    """
    Number or share of this program’s machines that a rolling update replaces at once. By default, 1.
    """
    client: NotRequired[
        Literal['skep', 'transmission', 'qbittorrent', 'aria2', 'libtorrent', 'custom']
    ]
    """
    The BitTorrent client that these peers run.
    """
    attack: NotRequired[
        Literal[
            'free-ride',
            'collude',
            'slander',
            'whitewash',
            'sybil',
            'following-sybil',
            'hog',
            'corrupt',
            'flood',
            'eclipse',
        ]
    ]
    """
    The attack that these peers perform.
    """
    identities: NotRequired[int]
    """
    Addresses of each attacker, for attacks with many identities. By default, 100.
    """
    subnets: NotRequired[int]
    """
    /24 networks that hold the identities of each attacker. By default, 10.
    """


class Disk(TypedDict):
    """
    The disk of a program, as its runner records it.
    """

    id: str
    """
    The ID of the EBS volume, or the name of the claim, the volume or the folder.
    """
    deployment: str
    cluster: ClusterName
    slot: SlotName
    state: Literal['in-use', 'unused', 'unknown-machine', 'deleting']
    """
    With `unknown-machine`, a machine runs on the disk, but the store does not list that machine.
    """
    assignment: NotRequired[Literal['prepared', 'replaced']]
    """
    Set if its node does not find it by name. A restore has `prepared` it for that node. It is `replaced` after a restore, or if its node has joined again with a new disk.
    """
    machine: NotRequired[str]
    """
    The runner’s name for the machine that has the disk now.
    """
    createdAtMs: float
    createdBy: str
    """
    The uid of the cluster that has created it.
    """
    mayHaveData: bool
    """
    False only if the runner knows that no program has had the disk.
    """
    address: NotRequired[Address]
    """
    The first address of its node, which gets it again if it is free.
    """
    project: NotRequired[str]
    """
    On a local runner, the folder of the spec that has created it.
    """
    folder: NotRequired[str]
    """
    Its place on the process runner.
    """
    zone: NotRequired[str]
    sizeGiB: NotRequired[float]
    """
    Missing on a local runner.
    """
    damage: NotRequired[str]
    """
    Why no machine can use the disk.
    """


class Download(TypedDict):
    """
    A torrent of the seedbox.
    """

    infoHash: str
    name: NotRequired[str]
    state: Literal['metadata', 'checking', 'downloading', 'seeding', 'stopped', 'error']
    message: NotRequired[str]
    lengthBytes: float
    haveBytes: float
    downloadRate: float
    uploadRate: float
    downloadedBytes: float
    uploadedBytes: float
    wastedBytes: float
    corruptBytes: NotRequired[float]
    peers: int
    seconds: NotRequired[float]
    firstPeerMs: NotRequired[float]
    sha256: NotRequired[str]
    path: str
    """
    The place of the content on disk.
    """
    importId: NotRequired[float]
    magnet: str
    settings: DownloadSettings
    remedy: NotRequired[Literal['download', 'overwrite']]
    """
    The value of `allow` with which a retry overcomes the problem in `message`.
    """
    warnings: NotRequired[list[str]]
    """
    Problems that do not stop the torrent, such as a tracker’s refusal.
    """
    stalledMs: NotRequired[float]
    """
    How long an unfinished download has received nothing.
    """


class FaultClock(TypedDict):
    kind: Literal['clock']
    """
    Shifts the wall clock. Monotonic time is not affected.
    """
    nodes: list[SlotName]
    """
    The affected nodes. This fault does not support the control API.
    """
    skewMs: float
    """
    Offset added to the wall clock. It may be negative.
    """
    forMs: int
    """
    Duration of the fault.
    """


class FaultCustom(TypedDict):
    kind: Literal['custom']
    """
    Runs your own commands beside a program, such as for a compaction.
    """
    nodes: list[SlotName]
    """
    The affected nodes. This fault does not support the control API.
    """
    name: str
    """
    The name of the fault in reports, such as `compaction`.
    """
    start: str
    """
    Starts the fault. It runs where the program runs, and must exit with 0.
    """
    end: NotRequired[str]
    """
    Ends the fault, also after a failed `start`. Skep repeats it until it exits with 0.
    """
    exits: NotRequired[bool]
    """
    If true, the program must exit once during the fault. Skep then starts it again.
    """
    limitMs: NotRequired[int]
    """
    A node kills each command after this time. By default, 30s.
    """
    forMs: NotRequired[int]
    """
    Time from the end of `start` until `end`.
    """
    mayFail: NotRequired[bool | Literal['always']]
    """
    If true, this fault need not happen on each node, but a run in which no fault happens cannot pass. With `always`, even that run can pass. A hunt uses `always`, and saves its findings with true.
    """


class FaultDisk(TypedDict):
    kind: Literal['disk']
    """
    Makes the disk full, slow or unreliable.
    """
    nodes: list[SlotName]
    """
    The affected nodes. This fault does not support the control API.
    """
    forMs: int
    """
    Duration of the fault.
    """
    full: NotRequired[bool]
    """
    If true, writes fail because the disk is full. Reads and deletions still work.
    """
    delayMs: NotRequired[float]
    """
    Delay added to each disk operation.
    """
    bytesPerSecond: NotRequired[float]
    """
    Max combined rate of reads and writes.
    """
    readErrorRate: NotRequired[float]
    """
    Fraction of reads that fail with an I/O error, from 0 to 1.
    """
    writeErrorRate: NotRequired[float]
    """
    Fraction of writes that fail with an I/O error, from 0 to 1.
    """
    corruptReadRate: NotRequired[float]
    """
    Fraction of payload reads that return corrupt data, from 0 to 1.
    """


class FaultMove(TypedDict):
    kind: Literal['move']
    """
    Gives the node of a program a new IP address. The old one is silent, and the program is not told.
    """
    nodes: list[SlotName]
    """
    The affected nodes. This fault does not support the control API.
    """


FaultNode: TypeAlias = SlotName | Literal['control-api']
"""
A slot, for instance bootstrap-2, or control-api.
"""


FaultPartition = TypedDict(
    'FaultPartition',
    {
        'kind': Literal['partition'],
        'nodes': list[FaultNode],
        'from': NotRequired[list[FaultNode]],
        'way': Literal['both', 'in', 'out'],
        'ports': NotRequired[list[FaultPartitionPort]],
        'forMs': int,
    },
)


class FaultPause(TypedDict):
    kind: Literal['pause']
    """
    Freezes a machine, or all processes of a program, then resumes them.
    """
    nodes: list[FaultNode]
    """
    The affected nodes.
    """
    forMs: int
    """
    Duration of the fault.
    """


class FaultReset(TypedDict):
    kind: Literal['reset']
    """
    Resets the open TCP connections between a program and other nodes. Both ends notice at once.
    """
    nodes: list[SlotName]
    """
    The affected nodes. This fault does not support the control API.
    """
    mayFail: NotRequired[bool | Literal['always']]
    """
    If true, this fault need not happen on each node, but a run in which no fault happens cannot pass. With `always`, even that run can pass. A hunt uses `always`, and saves its findings with true.
    """


class FaultRestart(TypedDict):
    kind: Literal['restart']
    """
    Kills a program and starts it again, also one that is down. On other nodes, kills the machine and starts the slot's next generation, even if `heal` excludes its role.
    """
    nodes: list[FaultNode]
    """
    The affected nodes.
    """
    disk: Literal['keep', 'lose']
    """
    Whether the node keeps or loses its data.
    """
    power: NotRequired[bool]
    """
    If true, cuts the power: writes that were not synced are lost, and the node is silent while it is down.
    """


class FaultStop(TypedDict):
    kind: Literal['stop']
    """
    Sends SIGTERM to all processes of a program, and SIGKILL after its `stopGracePeriod`. In a lasting cluster, a stop without `for` is the same as `skep nodes stop`.
    """
    nodes: list[SlotName]
    """
    The affected nodes. This fault does not support the control API.
    """
    forMs: NotRequired[int]
    """
    Time until the program starts again. Without it, the program stays down.
    """
    disk: NotRequired[Literal['keep', 'lose']]
    """
    Whether the program comes back with its data. By default, it does.
    """


class MachineId(TypedDict):
    """
    Identifies a machine by its slot and generation.
    """

    slot: SlotName
    generation: int


class MembersFailure(TypedDict):
    """
    Set if the latest change has failed.
    """

    member: SlotName
    message: str
    atMs: float


class Members(TypedDict):
    names: list[SlotName]
    """
    The members. Skep holds the programs of all other nodes of the group back.
    """
    change: NotRequired[str]
    """
    Says what Skep is doing. Missing if it has nothing to do.
    """
    isStalled: NotRequired[Literal[True]]
    """
    Set if the open change has failed, and waits for an operator.
    """
    failure: NotRequired[MembersFailure]
    """
    Set if the latest change has failed.
    """


class MembershipRecordStep(TypedDict):
    """
    The change that is open.
    """

    member: SlotName
    phase: Literal['join', 'start', 'leave', 'stop', 'forget', 'settle']


class MembershipRecord(TypedDict):
    version: float
    """
    A later record has a higher version.
    """
    isFounding: NotRequired[Literal[True]]
    """
    Set for a first member, until the group has been ready.
    """
    members: NotRequired[list[SlotName]]
    """
    Missing for a group without `members`.
    """
    step: NotRequired[MembershipRecordStep]
    """
    The change that is open.
    """


class NetworkSpecEdgesBetween(TypedDict):
    between: list[SlotName]
    """
    The two nodes.
    """
    latencyMs: NotRequired[float]
    """
    One-way latency. It replaces that of the network.
    """


class NetworkSpecLatencyMsRegions(TypedDict):
    regions: list[RegionName]
    """
    AWS regions whose published latencies apply. Slots are assigned to them in turn, and the control API is in the first.
    """
    weights: NotRequired[dict[RegionName, int]]
    """
    Relative numbers of nodes, such as `{ us-east-1: 3 }`. The other regions have weight 1.
    """


class NetworkSpecTopologyShape(TypedDict):
    shape: NotRequired[Literal['line', 'ring', 'star']]
    """
    Connects the nodes in order. The first is the centre of a star.
    """
    random: NotRequired[int]
    """
    The mean degree of a connected random graph.
    """
    edges: NotRequired[list[list[SlotName] | NetworkSpecEdgesBetween]]
    """
    Pairs of nodes.
    """
    groups: NotRequired[list[str]]
    """
    The groups in the graph. Other nodes reach everyone. Default: all programs.
    """


class OutdatedNode(TypedDict):
    slot: SlotName
    parts: list[str]
    """
    The reasons, as in `outdated` of a node.
    """


class ProgramStatusMembership(TypedDict):
    """
    Missing until the node has read its disk.
    """

    record: NotRequired[MembershipRecord]
    """
    Missing while the disk is empty.
    """
    result: NotRequired[ProgramStatusMembershipResult]
    """
    The result of the latest command of `members` that this node has run.
    """


class ProgramStatus(TypedDict):
    state: Literal[
        'starting',
        'ready',
        'unready',
        'paused',
        'restarting',
        'stopped',
        'exited',
        'failed',
    ]
    """
    `unready`: runs, but has failed several checks in a row, or has missed `ready.within`. `restarting`: down, and will come back. `stopped`: down after `skep nodes stop`, or after a fault without `for`. `exited`: finished with exit code 0.
    """
    starts: int
    """
    How often the program has started on this machine.
    """
    specVersion: NotRequired[int]
    """
    The version of the spec with which the latest start began.
    """
    container: NotRequired[str]
    """
    The container of that start, once the machine has changed its image.
    """
    image: NotRequired[str]
    """
    The image of that container.
    """
    imageDigest: NotRequired[str]
    """
    On AWS, the digest of that image.
    """
    download: NotRequired[ProgramStatusDownload]
    """
    The result of the latest download of a new version. With `update`, the node has fetched it in advance.
    """
    heldFor: NotRequired[int]
    """
    Confirms to this update that the program has stopped, and waits for its group.
    """
    appliedFaults: list[ProgramStatusAppliedFault]
    """
    The latest faults that have reached the program.
    """
    waitsFor: NotRequired[str]
    """
    Why the program is not ready, after its first seconds. For a ready one, why its latest check has failed.
    """
    waitedMs: NotRequired[float]
    """
    For how long an `unready` program has not been ready.
    """
    failures: NotRequired[ProgramStatusFailures]
    """
    The failures of the current version on this machine.
    """
    crashesAgoMs: NotRequired[list[float]]
    """
    In a lasting cluster, the ages of the latest failures of this version after it had been ready.
    """
    downMs: NotRequired[float]
    """
    In a lasting cluster, for how long the program has not been ready, through all its starts.
    """
    desired: NotRequired[DesiredState]
    """
    The latest stop or start that the node has performed and saved.
    """
    passedAgoMs: NotRequired[float]
    """
    Time since its last successful check began. Missing unless `ready` repeats.
    """
    membership: NotRequired[ProgramStatusMembership]
    """
    Missing until the node has read its disk.
    """
    leader: NotRequired[ProgramStatusLeader]
    """
    The latest answer of the command `leader`, and the time since that began.
    """
    metrics: dict[str, float | str]
    """
    The last value of each metric since that start.
    """
    usage: NotRequired[dict[str, float | str]]
    """
    The values of the cluster's `usageMetrics` on this node.
    """
    metricsAgeMs: NotRequired[float]
    """
    Time since the program last printed metrics or was scraped.
    """
    overdue: NotRequired[dict[str, ProgramStatusOverdue]]
    """
    The metrics that it has printed steadily, but no longer does. `isRepeated`: it also printed them when they had not changed.
    """
    scriptNames: NotRequired[list[ProgramStatusScriptName]]
    """
    The names in `observed` that only scripts have observed.
    """
    lacksCpuTime: NotRequired[bool]
    """
    A process ignores SIGCHLD, so `cpuMs` lacks the time of its children.
    """
    failedAssertion: NotRequired[str]
    """
    The first Antithesis assertion that has failed on this machine. It will not be reported again.
    """
    load: NotRequired[NodeLoad]
    """
    Whether the program has got the processor time that it wanted.
    """
    disk: NotRequired[DiskUsage]
    """
    Set if the node has a disk.
    """
    workload: NotRequired[ProgramStatusWorkload]
    """
    The operations that this node has finished.
    """
    observedAgeMs: NotRequired[float]
    """
    Time since it last printed an observation.
    """
    observed: NotRequired[dict[str, str]]
    """
    The observations of all starts, in millionths. Each text has the largest one, their sum and a compressed HdrHistogram, with spaces between them.
    """


class ReasonAssertion(TypedDict):
    kind: Literal['assertion']
    message: str
    place: str
    slot: SlotName
    atMs: NotRequired[float]


class ReasonNoGrowth(TypedDict):
    kind: Literal['no-growth']
    slot: NotRequired[SlotName]
    atMs: NotRequired[float]


class ReasonNoValue(TypedDict):
    kind: Literal['no-value']
    slots: NotRequired[list[SlotName]]
    atMs: NotRequired[float]
    forMs: NotRequired[float]
    isObserved: NotRequired[Literal[True]]
    hasNaN: NotRequired[Literal[True]]
    otherMetrics: NotRequired[list[str]]


class ReasonOldValue(TypedDict):
    kind: Literal['old-value']
    slot: SlotName
    atMs: NotRequired[float]
    printedAtMs: NotRequired[float]
    faultEndMs: NotRequired[float]
    hasFinished: bool


class ReasonRecoverySpikeByValueItem(TypedDict):
    value: float | str
    slots: list[SlotName]


class ReasonRecoverySpike(TypedDict):
    kind: Literal['wrong-value']
    value: float | str
    slot: NotRequired[SlotName]
    atMs: NotRequired[float]
    observations: NotRequired[int]
    byValue: NotRequired[list[ReasonRecoverySpikeByValueItem]]


class ReasonRecovery(TypedDict):
    kind: Literal['recovery']
    tookMs: float
    wasOutside: NotRequired[bool]
    spike: NotRequired[ReasonRecoverySpike]
    range: NotRequired[ReasonRecoveryRange]


class ReasonUnknown(TypedDict):
    kind: Literal['unknown']
    why: Literal[
        'silent-nodes',
        'silent-cluster',
        'sampled-sum',
        'finished-nodes',
        'no-sample',
        'empty-samples',
        'near-deadline',
        'too-many-crossings',
        'window-open',
        'timeline-open',
        'recovery-unconfirmed',
    ]
    slots: NotRequired[list[SlotName]]
    atMs: NotRequired[float]


class ReasonWrongValueByValueItem(TypedDict):
    value: float | str
    slots: list[SlotName]


class ReasonWrongValue(TypedDict):
    kind: Literal['wrong-value']
    value: float | str
    slot: NotRequired[SlotName]
    atMs: NotRequired[float]
    observations: NotRequired[int]
    byValue: NotRequired[list[ReasonWrongValueByValueItem]]


class Redeployment(TypedDict):
    id: str
    slot: SlotName
    fromGeneration: int
    toGeneration: int
    term: int
    askedBy: str
    cause: Literal['evidence', 'silence', 'fault', 'operator']
    reason: str
    state: RedeploymentState
    attempts: int
    times: RedeploymentTimes


class RunEvent(TypedDict):
    atMs: float
    source: Literal['cluster', 'run']
    kind: str
    slot: NotRequired[SlotName]
    generation: NotRequired[int]
    data: dict[str, str | float | bool]


class RunRecordExpectationNotes(TypedDict):
    skipped: NotRequired[list[SlotName]]
    ended: NotRequired[list[SlotName]]
    isSkippedAtTimes: NotRequired[bool]
    sinceMs: NotRequired[float]


class RunRecordExpectationViolation(TypedDict):
    atMs: float
    slot: NotRequired[SlotName]
    sinceMs: NotRequired[float]


class RunRecordNodesHistory(TypedDict):
    slot: SlotName
    group: str
    values: dict[str, float | str]
    printedAtMs: NotRequired[float]
    metricsAtMs: NotRequired[float]
    overdue: NotRequired[dict[str, RunRecordNodesHistoryOverdue]]
    scriptNames: NotRequired[list[str]]
    lacksCpuTime: NotRequired[bool]
    states: list[RunRecordNodesHistoryState]
    quietTimes: list[RunRecordNodesHistoryQuietTime]


class RunRecordNodes(TypedDict):
    endMs: float
    maxAgeMs: float
    addsEndedMs: NotRequired[float]
    histories: list[RunRecordNodesHistory]


class RunRecordStage(TypedDict):
    to: NotRequired[Literal['new', 'old']]
    """
    The version of the scenario’s `update`, or that of its `cluster`.
    """
    nodes: NotRequired[int]
    """
    How many more nodes of each group get that version, the highest numbers first. By default, all.
    """
    loseDisk: NotRequired[SlotName]
    """
    Instead of `to`: this node of a group with `members` leaves, loses its disk, and joins again.
    """
    atMs: NotRequired[float]
    tookMs: NotRequired[float]
    slots: list[SlotName]
    outcome: Literal['passed', 'failed', 'not-judged']
    detail: NotRequired[str]


class RunRecordVersionChange(TypedDict):
    slot: SlotName
    atMs: float
    to: Literal['new', 'old']


class RunRecordDownloadFinishedItem(TypedDict):
    slot: SlotName
    generation: int
    tookMs: float


class RunRecordDownload(TypedDict):
    content: str
    infoHash: InfoHash
    lengthBytes: float
    addedAtMs: NotRequired[float]
    leeches: int
    abandoned: NotRequired[int]
    complete: int
    medianMs: NotRequired[float]
    p95Ms: NotRequired[float]
    lastMs: NotRequired[float]
    boundMs: NotRequired[float]
    finished: list[RunRecordDownloadFinishedItem]


class RunRecordPeer(TypedDict):
    slot: SlotName
    seeder: bool
    group: NotRequired[str]
    uploadedBytes: float
    downloadedBytes: float


class RunRecordFailedStart(TypedDict):
    slot: SlotName
    cause: NotRequired[Literal['exit', 'not-ready', 'output', 'start']]
    ending: NotRequired[str]
    crash: NotRequired[str]


class RunRecordObservationsGap(TypedDict):
    node: SlotName
    name: str
    fromMs: float
    untilMs: float


class RunRecordObservationsHistogram(TypedDict):
    node: SlotName
    name: str
    histogram: str


class RunRecordObservations(TypedDict):
    rows: int
    gaps: list[RunRecordObservationsGap]
    histograms: list[RunRecordObservationsHistogram]


class RunRecordRedeployment(TypedDict):
    slot: SlotName
    generation: int
    atMs: float
    detectMs: float
    electMs: float
    replaceMs: NotRequired[float]
    joinMs: NotRequired[float]


RunSample = TypedDict(
    'RunSample',
    {
        'atMs': float,
        'slot': SlotName,
        'generation': int,
        'state': str,
        'group': NotRequired[str],
        'ringRole': NotRequired[str],
        'term': NotRequired[int],
        'dhtNodes': NotRequired[int],
        'indexRows': NotRequired[int],
        'metrics': NotRequired[dict[str, float | str]],
        'from': NotRequired[dict[str, float]],
        'torrents': list[RunSampleTorrent],
    },
)


class SearchAnswer(TypedDict):
    results: list[SearchResult]
    answeredBy: MachineId
    isPartial: bool
    """
    True if the index node is new and may still lack some torrents.
    """
    nextPage: NotRequired[str]
    """
    Pass this as `page` to get older results.
    """


class Torrent(TypedDict):
    infoHash: str
    name: str
    magnet: str
    lengthBytes: float
    seeds: list[SlotName]
    leeches: Literal['all'] | list[SlotName]
    settings: NotRequired[TorrentSettings]
    """
    The limits apply to each node. Absent until they are set.
    """
    importId: NotRequired[float]
    """
    Grows with each import. A node reports it once it has verified its copy again.
    """
    warnings: NotRequired[list[str]]
    """
    Only in the response to an import: what it left out.
    """


class ClusterPlan(TypedDict):
    """
    The work that makes a cluster meet a spec.
    """

    changed: list[str]
    """
    The fields in which the spec differs from the stored one.
    """
    add: list[SlotName]
    join: NotRequired[list[SlotName]]
    """
    The nodes of `add` that pass `join`, each with an empty disk.
    """
    adopt: list[SlotName]
    """
    Nodes that were added by hand, and that the spec counts from now on.
    """
    restart: list[OutdatedNode]
    """
    Programs that restart on their machines, and so keep their disks.
    """
    replace: list[OutdatedNode]
    """
    Nodes that get new machines.
    """
    remove: list[SlotName]
    stayOutdated: list[OutdatedNode]
    spareMachines: int
    """
    New nodes start before old ones leave. Meanwhile the cluster exceeds its old and its new size by this number.
    """
    format: NotRequired[int]
    """
    Set if the plan raises the cluster’s format, so that the previous release refuses it.
    """
    provenImages: NotRequired[dict[str, str]]
    """
    For each tag that gets another image: the last one that has worked.
    """
    notes: list[str]
    """
    Further consequences, as sentences.
    """
    risks: list[Risk]
    """
    The request must accept each of these, or it changes nothing.
    """


class FaultCrash(TypedDict):
    kind: Literal['crash']
    """
    Kills a machine, or all processes of a program, immediately.
    """
    nodes: list[FaultNode]
    """
    The affected nodes.
    """
    forMs: NotRequired[int]
    """
    Time until the program starts again. Without it, the program stays down.
    """
    disk: NotRequired[Literal['keep', 'lose']]
    """
    Whether the program comes back with its data. By default, it does.
    """
    power: NotRequired[bool]
    """
    If true, cuts the power: writes that were not synced are lost, and the node is silent while it is down.
    """


FaultDegrade = TypedDict(
    'FaultDegrade',
    {
        'kind': Literal['degrade'],
        'nodes': list[FaultNode],
        'with': NotRequired[list[FaultNode]],
        'ports': NotRequired[list[FaultDegradePort]],
        'forMs': int,
        'upBytesPerSecond': NotRequired[float],
        'downBytesPerSecond': NotRequired[float],
        'delayMs': NotRequired[float],
        'jitterMs': NotRequired[float],
        'lossRate': NotRequired[float],
        'duplicateRate': NotRequired[float],
        'reorderRate': NotRequired[float],
    },
)


class NetworkSpec(TypedDict):
    """
    Permanent latency, loss and link rates.
    """

    latencyMs: float | NetworkSpecLatencyMsMinMs | NetworkSpecLatencyMsRegions
    """
    One-way latency between machines. Set one value for all pairs of slots, a range from which each pair gets a fixed value, or a list of AWS regions.
    """
    jitterMs: NotRequired[float]
    """
    Each message gets an extra random delay between 0 and this value.
    """
    lossRate: NotRequired[float]
    """
    Fraction of sent packets that are lost, from 0 to 1. Datagrams are dropped; streams are delayed by retransmissions.
    """
    topology: NotRequired[Literal['line', 'ring', 'star'] | NetworkSpecTopologyShape]
    """
    Says which programs can reach each other. Default: all.
    """
    links: NotRequired[NetworkSpecLinks]
    """
    Rates of the machines' links. A machine without a matching entry has no limit.
    """


class Node(TypedDict):
    """
    A slot and its current machine.
    """

    slot: SlotName
    role: Role
    group: str
    """
    `bootstrap`, `index`, `others` for the plain peers, or a group of the spec.
    """
    numberInGroup: int
    """
    Counts the nodes that the group has had, from 1.
    """
    generation: int
    attempt: int
    reportIntervalMs: NotRequired[int]
    state: NodeState
    health: NodeHealth
    status: NodeStatus
    address: NotRequired[Address]
    publicAddress: NotRequired[str]
    """
    The IP address at which outsiders reach the node. Only an open node has one, once its machine has it.
    """
    placement: NotRequired[MachinePlacement]
    kubernetesNode: NotRequired[str]
    """
    The Kubernetes node that runs the machine’s pod.
    """
    revision: NotRequired[Revision]
    agent: NotRequired[AgentVersion]
    """
    Missing until the machine has joined.
    """
    specVersion: NotRequired[int]
    """
    Set if the node has the settings of an earlier version of the spec.
    """
    outdated: NotRequired[list[str]]
    """
    Set if the node needs an update: the parts of its revision and the fields of the spec that have changed.
    """
    moving: NotRequired[Literal['joining', 'leaving']]
    held: NotRequired[Literal[True]]
    stop: NotRequired[Literal['pending', 'complete']]
    """
    Set if an operator has stopped the program. It is `complete` when the program is down, and its disk has the stop.
    """
    machine: NotRequired[str]
    reason: NotRequired[str]
    heardAgoMs: NotRequired[float]
    silent: NotRequired[Literal[True]]
    suspectedBy: NotRequired[list[SlotName]]
    suspectedSinceMs: NotRequired[float]
    lamport: NotRequired[float]
    dhtNodes: NotRequired[int]
    index: NotRequired[IndexStatus]
    appliedFaults: NotRequired[list[NodeAppliedFault]]
    faultAgesMs: NotRequired[dict[str, int]]
    """
    With kernel shaping: the milliseconds since the node applied each of its latest network faults.
    """
    kernel: NotRequired[KernelFacts]
    traffic: NotRequired[NodeTraffic]
    instance: NotRequired[InstanceCounters]
    ringRole: NotRequired[Literal['follower', 'candidate', 'leader']]
    term: NotRequired[int]
    tags: NotRequired[dict[str, str]]
    """
    The tags that the node’s program has printed.
    """
    client: NotRequired[NodeClient]
    strategy: NotRequired[StrategyStatus]
    program: NotRequired[ProgramStatus]
    tally: NotRequired[NodeTally]
    torrents: list[TorrentHolding]


Reason: TypeAlias = (
    ReasonInBounds
    | ReasonHeld
    | ReasonWrongValue
    | ReasonNoValue
    | ReasonOldValue
    | ReasonNoGrowth
    | ReasonGrowth
    | ReasonRecovery
    | ReasonUnknown
    | ReasonWorkload
    | ReasonMessages
    | ReasonMissingData
    | ReasonProgram
    | ReasonAssertion
    | ReasonInvariant
)


class RunRecordExpectation(TypedDict):
    expectation: str
    outcome: Literal['passed', 'failed', 'not-judged']
    detail: str
    reason: NotRequired[Reason]
    expected: NotRequired[str]
    notes: NotRequired[RunRecordExpectationNotes]
    holdsUnderLoad: NotRequired[Literal[True]]
    causedBy: NotRequired[Literal['program', 'scenario', 'skep']]
    excuse: NotRequired[Literal['starved', 'overloaded', 'late', 'dropped']]
    violation: NotRequired[RunRecordExpectationViolation]
    recovery: NotRequired[RunRecordExpectationRecovery]


class RunRecord(TypedDict):
    format: Literal[1]
    scenario: str
    seed: str
    runner: str
    target: NotRequired[RunTarget]
    file: NotRequired[str]
    warnings: NotRequired[list[str]]
    image: NotRequired[str]
    images: NotRequired[dict[str, list[str]]]
    files: NotRequired[dict[str, str]]
    builds: NotRequired[dict[str, str]]
    versions: RunRecordVersions
    verdict: Literal['passed', 'failed', 'inconclusive']
    problem: NotRequired[str]
    finding: NotRequired[str]
    interrupted: NotRequired[bool]
    wasShared: NotRequired[bool]
    cause: NotRequired[str]
    expectations: list[RunRecordExpectation]
    startupMs: NotRequired[float]
    durationMs: NotRequired[float]
    metrics: dict[str, float]
    labels: NotRequired[dict[str, str]]
    nodes: NotRequired[RunRecordNodes]
    coverage: NotRequired[dict[str, RunRecordCoverage]]
    distributions: NotRequired[dict[str, RunRecordDistributions]]
    assertions: NotRequired[list[RunRecordAssertion]]
    actions: NotRequired[list[RunRecordAction]]
    stages: NotRequired[list[RunRecordStage]]
    versionChanges: NotRequired[list[RunRecordVersionChange]]
    downloads: list[RunRecordDownload]
    peers: list[RunRecordPeer]
    groups: NotRequired[list[RunRecordGroup]]
    downloadCounts: NotRequired[RunRecordDownloadCounts]
    edges: NotRequired[list[RunRecordEdge]]
    shaping: NotRequired[Literal['kernel', 'client']]
    kernel: NotRequired[KernelFacts]
    failedStart: NotRequired[RunRecordFailedStart]
    messages: NotRequired[RunRecordMessages]
    observations: NotRequired[RunRecordObservations]
    load: NotRequired[RunRecordLoad]
    starved: NotRequired[list[RunRecordStarvedItem]]
    lateness: NotRequired[RunRecordLateness]
    overflowed: NotRequired[list[SlotName]]
    logs: NotRequired[list[SlotName]]
    keptData: NotRequired[list[SlotName]]
    captures: NotRequired[list[SlotName]]
    instances: NotRequired[dict[str, InstanceCounters]]
    faults: list[RunRecordFault]
    redeployments: list[RunRecordRedeployment]
    regions: NotRequired[dict[SlotName, str]]
    left: NotRequired[list[SlotName]]
    healing: NotRequired[RunRecordHealing]
    violations: list[RunRecordViolation]
    traceHash: NotRequired[str]


class ClusterSpec(TypedDict):
    """
    The desired state of a cluster.
    """

    name: ClusterName
    """
    Name of the cluster.
    """
    bootstrap: NotRequired[int]
    """
    Number of bootstrap nodes. Prefer an odd number, because elections need a majority. By default, 3, or 0 in a cluster that has only programs.
    """
    index: int
    """
    Number of index nodes. They answer searches. With two or more, search survives a failure.
    """
    peers: NotRequired[int]
    """
    Number of BitTorrent peers, which seed and download. Programs do not count. By default, 5. Beside programs, the default is the sum of the groups of peers.
    """
    groups: NotRequired[dict[str, ClusterSpecGroups]]
    """
    Named sets of nodes. A group runs a program, or has peers with a strategy, a client or an attack. Groups of peers alternate in the last peer slots. The remaining peers form the group `others`.
    """
    strategy: NotRequired[Literal['skep', 'textbook']]
    """
    The rules of all honest peers that run Skep, and the base of each group’s strategy. `textbook` is BitTorrent without Skep’s additions. By default, `skep`.
    """
    sources: NotRequired[dict[str, str]]
    """
    The text of each strategy file, by its path. The `skep` command fills this in.
    """
    packs: NotRequired[dict[str, ClusterSpecPacks]]
    """
    The pack of each entry of `files`, as `POST /v1/packs` returns it.
    """
    builds: NotRequired[dict[str, BuiltImage]]
    """
    The image of each `build`. The key is its context, followed by its options for `docker build`.
    """
    public: NotRequired[ClusterSpecPublic]
    """
    Lets BitTorrent clients outside the cluster join its DHT, and download from its peers. Only a stack on AWS does that.
    """
    securityGroups: NotRequired[list[str]]
    """
    Closed groups that have their own security groups. The construct fills this in for `connectionsOf`.
    """
    directory: NotRequired[str]
    """
    The folder in which groups without `files` start, on machines that have it. The paths of local secrets start there too. The `skep` command fills in the folder of this file.
    """
    seed: NotRequired[str]
    """
    The random seed for programs. By default, a random one.
    """
    restart: NotRequired[Literal['on-failure', 'never']]
    """
    Whether a program that fails starts again. By default, `on-failure`.
    """
    start: NotRequired[Literal['when-ready', 'on-request']]
    """
    When the file `SKEP_START` appears. By default, when all nodes are ready. A run sets `on-request`.
    """
    powerCuts: NotRequired[bool]
    """
    Gives each program its own disk, for power cuts and full disks. A run sets this if its timeline has such a fault.
    """
    shaping: NotRequired[Literal['kernel', 'client']]
    """
    `kernel` applies the network and its faults to every program of a node. It is the default for programs, NAT and a mix of clients that needs it. `client` uses the clients' own rate limits instead.
    """
    reputation: NotRequired[
        Literal['none', 'own', 'max-flow-2', 'eigentrust', 'shares']
    ]
    """
    The policy that decides which peers get upload first. By default, `shares`. Only the simulator can run `eigentrust`.
    """
    seedForMs: NotRequired[int]
    """
    How long a leech seeds a finished download before it leaves the swarm. By default, it stays.
    """
    heal: list[Role]
    """
    Roles whose dead machines are redeployed. By default, all roles.
    """
    graceMs: int
    """
    Grace period: how long a node may be silent before it is declared dead. Set it higher than any pause that nodes should survive.
    """
    leaseMs: int
    """
    How long the leader's lease lasts unless it is renewed.
    """
    watchdogMs: int
    """
    If no node has held the lease for this long, the control API replaces dead machines itself.
    """
    reportIntervalMs: int
    """
    Interval between an agent's reports to the control API. Above 500 nodes, or 100 with programs, peers and programs report less often.
    """
    orphanMs: NotRequired[int]
    """
    An agent exits if it cannot reach the control API for this long. By default, 1 minute, or 1 hour in a run on AWS. In a lasting cluster, programs have no limit by default, and on AWS and Kubernetes no node has one.
    """
    redeploymentsPerSlot: int
    """
    Max redeployments of one slot in any 60 seconds.
    """
    redeploymentsPerCluster: int
    """
    Max redeployments in any 60 seconds. Bootstrap nodes count separately from all other nodes. For a slot’s first redeployment, each other slot counts only once.
    """
    maxUnavailable: NotRequired[int | str]
    """
    Number or share of each group of peers that a rolling update replaces at once. By default, 25%.
    """
    uploadBytesPerSecond: int
    """
    Max payload upload rate of each peer. 0 means unlimited.
    """
    downloadBytesPerSecond: int
    """
    Max payload download rate of each peer. 0 means unlimited.
    """
    network: NotRequired[NetworkSpec]
    """
    Permanent latency, loss and link rates. Faults work without this field.
    """
    placement: NotRequired[Placement]
    """
    Instance types and zones. By default, the aws runner chooses. Other runners ignore a number of zones, and refuse the rest.
    """


Fault: TypeAlias = (
    FaultCrash
    | FaultStop
    | FaultPause
    | FaultRestart
    | FaultPartition
    | FaultDegrade
    | FaultClock
    | FaultDisk
    | FaultMove
    | FaultReset
    | FaultCustom
)
"""
A fault to inject into a running cluster. Times are in milliseconds.
"""


class FaultView(TypedDict):
    """
    An injected fault and its state.
    """

    id: str
    fault: Fault
    state: Literal['active', 'over', 'cancelled']
    injectedAtMs: float
    untilMs: float


class Cluster(TypedDict):
    name: ClusterName
    uid: str
    state: Literal['active', 'deleting']
    spec: ClusterSpec
    specVersion: int
    """
    The version of `spec`. It starts at 1, and grows with each change.
    """
    owner: NotRequired[Literal['run', 'stack', 'compose']]
    """
    A cluster with an owner takes a new spec only from that owner.
    """
    run: NotRequired[RunSettings]
    shaping: NotRequired[Literal['kernel', 'client']]
    """
    The value of the spec, or else the runner’s choice at the start.
    """
    orphanMs: int
    """
    The value of the spec, or else the runner’s default. That default does not end the programs of a lasting cluster.
    """
    pullsImages: NotRequired[Literal[True]]
    """
    Set if a group’s new image needs no new machines.
    """
    createdAtMs: float
    lease: Lease
    reportDelayMs: NotRequired[int]
    """
    Set while the control API is overloaded: how late the reports and the commands of the peers are.
    """
    update: NotRequired[Update]
    """
    The latest rolling update, while it runs, or if it has failed and its work is not done.
    """
    missing: NotRequired[list[SlotName]]
    """
    Set if a lasting cluster lacks programs that its spec declares, and no update is adding them.
    """
    missingImages: NotRequired[list[ClusterMissingImage]]
    """
    The images that their registry or Docker has deleted, each with the nodes that healing could not start.
    """
    members: NotRequired[dict[str, Members]]
    """
    For each group with `members`.
    """
    olderStore: NotRequired[ClusterOlderStore]
    """
    Set if a disk has shown that the store is an older copy, until the next request that applies a spec.
    """
    olderAgents: NotRequired[list[SlotName]]
    """
    The programs whose machines have an earlier version or build of Skep than a new machine gets. They are not outdated, so only an update that selects them replaces them.
    """
    format: NotRequired[int]
    """
    The format of the cluster’s rows in the store, if its spec has raised that above 2.
    """
    oldestVersion: NotRequired[str]
    """
    With `format`: the first version of Skep that reads it.
    """
    newerAmi: NotRequired[ClusterNewerAmi]
    """
    Set if the last deployment has found a newer default AMI than the machines of `slots` have. They are not outdated, so only an update that selects them replaces them.
    """
    nodes: list[Node]


class AppliedSpec(TypedDict):
    plan: ClusterPlan
    cluster: NotRequired[Cluster]
    """
    Missing in the dry run of a new cluster.
    """
    update: NotRequired[Update]
    """
    The rolling update that performs the plan, if it needs one.
    """
