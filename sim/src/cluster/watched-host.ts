/** Wraps an agent's host, so that invariants and faults can react to the agent's I/O as it happens. */
import { type Files, type Host, type Http, type Network, withNetwork } from '@skep/host';
import { observePeerMessages, type PeerMessage } from './peer-wire.ts';
import { type LeaderClaim, leaderClaimIn } from './ring-datagrams.ts';

/** The body of an agent's redeployment request. Only a leader may send one. */
export interface RedeploymentCall {
  readonly slot: string;
  readonly generation: number;
  readonly term: number;
}

export interface HostWatcher {
  /** Called after `writeAtomic` has written a file, before the agent continues. */
  onWritten(path: string): void;
  onRedeploymentCall(call: RedeploymentCall): void;
  /** Called when the agent sends a ring datagram that names a leader. */
  onLeaderClaim(claim: LeaderClaim): void;
  onLeaderClaimReceived(claim: LeaderClaim): void;
  onPeerMessage(message: PeerMessage): void;
}

/** `ringPort` is the source port of the agent's ring datagrams. Omit it for nodes outside the ring. */
export function watchedHost(host: Host, watcher: HostWatcher, ringPort?: number): Host {
  const files: Files = {
    read: (path, maxBytes) => host.files.read(path, maxBytes),
    writeAtomic: async (path, bytes) => {
      await host.files.writeAtomic(path, bytes);
      watcher.onWritten(path);
    },
    append: (path, bytes) => host.files.append(path, bytes),
    createExclusive: (path, bytes) => host.files.createExclusive(path, bytes),
    list: (path) => host.files.list(path),
    stat: (path) => host.files.stat(path),
    makeDirectory: (path) => host.files.makeDirectory(path),
    remove: (path) => host.files.remove(path),
    readLink: (path) => host.files.readLink(path),
    nameRules: (directory) => host.files.nameRules(directory),
    freeBytes: (directory) => host.files.freeBytes(directory),
    lock: (path) => host.files.lock(path),
  };
  const http: Http = {
    fetch: (url, init) => {
      if (init?.method === 'POST' && url.endsWith('/redeployments'))
        watcher.onRedeploymentCall(JSON.parse(String(init.body)));
      return host.http.fetch(url, init);
    },
    serve: (local, handler, options) => host.http.serve(local, handler, options),
  };
  const net: Partial<Network> = {
    connectTcp: (remote, handler, options) => {
      const connection = host.net.connectTcp(remote, handler, options);
      observePeerMessages(connection, handler, watcher.onPeerMessage);
      return connection;
    },
    listenTcp: (local, accept) =>
      host.net.listenTcp(local, (connection) => {
        const handler = accept(connection);
        observePeerMessages(connection, handler, watcher.onPeerMessage);
        return handler;
      }),
    bindUdp: async (local, onMessage) => {
      if (local.port !== ringPort) return host.net.bindUdp(local, onMessage);
      const socket = await host.net.bindUdp(local, (datagram, from) => {
        const claim = leaderClaimIn(datagram);
        if (claim !== undefined) watcher.onLeaderClaimReceived(claim);
        return onMessage(datagram, from);
      });
      return {
        local: socket.local,
        send: (datagram, to) => {
          const claim = leaderClaimIn(datagram);
          if (claim !== undefined) watcher.onLeaderClaim(claim);
          socket.send(datagram, to);
        },
        close: () => socket.close(),
      };
    },
  };
  return { ...withNetwork(host, net), files, http };
}

/** Copies a host into a plain object. Spreading a class instance would lose its getters. */
export function partsOf({ clock, random, net, http, files, databases, payload, compute }: Host): Host {
  return { clock, random, net, http, files, databases, payload, compute };
}
