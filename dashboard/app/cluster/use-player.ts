import { useComputed } from '@preact/signals';
import type { ClusterView } from '@skep/contract';
import { useLayoutEffect, useState } from 'preact/hooks';
import { usePoll } from '../shell/hooks.ts';
import { messageOf } from '../shell/session.ts';
import { Player } from './player.ts';
import { LiveSource, loadRun } from './source.ts';

/** Returns the player of a recorded run, or else of a live cluster. It is undefined while it loads. See `Recording` for `followsRun`. */
export function usePlayer(
  run: string | undefined,
  cluster: ClusterView | undefined,
  { load = loadRun, followsRun = false } = {},
) {
  const key = run ?? cluster?.uid;
  const [state, setState] = useState<{ key?: string; player?: Player; error?: string }>({});
  const [restarts, setRestarts] = useState(0);
  // A layout effect stops the old player before its next frame, in which it would move the new playhead.
  useLayoutEffect(() => {
    if (key === undefined) return;
    let isCurrent = true;
    let player: Player | undefined;
    (run === undefined ? Promise.resolve(new LiveSource(cluster!)) : load(run)).then(
      (source) => {
        if (source instanceof LiveSource) source.onOutdated = () => setRestarts(restarts + 1);
        source.recording.followsRun = followsRun;
        player = new Player(source);
        if (isCurrent) setState({ key, player });
        else player.close();
      },
      (error) => isCurrent && setState({ key, error: messageOf(error) }),
    );
    return () => {
      isCurrent = false;
      player?.close();
    };
  }, [key, restarts]);
  return state.key === key ? state : {};
}

/** Keeps the torrents, and the pieces and transfers of the shown one, up to date. It renders nothing. */
export function Refresher({ player, live }: { player: Player; live: LiveSource }) {
  const infoHash = useComputed(() => player.moment.value.torrent?.infoHash).value;
  const refreshDetail = async () => (document.hidden ? undefined : live.refreshDetail(infoHash!));
  usePoll(infoHash, refreshDetail, Math.min(4_000, Math.max(1_000, 4 * player.recording.nodes.size)));
  usePoll('', () => live.refreshTorrents(), 5_000);
  return null;
}
