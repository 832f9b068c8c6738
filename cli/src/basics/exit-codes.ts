/** The exit statuses of `skep`, and their description in the main help. */

export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  unreachable: 4,
  refused: 5,
  badTorrent: 6,
  machine: 7,
  timeout: 8,
  inconclusive: 9,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

export const EXIT_CODE_HELP = `
Exit status:
  0   success, including Ctrl-C during seed or events --follow, or after a successful demo
  1   failed: the operation or one of its checks failed
  2   usage: invalid argument or option
  3   not found: no such file, cluster, node, host name or DHT item
  4   unreachable: the control API, Kubernetes, AWS or the DHT does not respond
  5   refused: the control API, Kubernetes or AWS rejected the request
  6   bad torrent: the .torrent file or magnet link is damaged, unsafe or unsupported
  7   local error: for example disk full, port in use or permission denied
  8   timed out
  9   inconclusive: the run could not be completed
  128+n  interrupted by signal n: 130 for Ctrl-C, 143 for SIGTERM, 129 for SIGHUP

Set SKEP_DEBUG=1 to print stack traces.`;
