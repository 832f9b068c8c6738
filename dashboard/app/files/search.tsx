/** Searches a cluster's index, and hides torrents from it. */
import type { SearchAnswer } from '@skep/contract';
import { useState } from 'preact/hooks';
import { addNode } from '../cluster/operations.tsx';
import type { Player } from '../cluster/player.ts';
import { countOf, formatBytes } from '../model/format.ts';
import { Action, attempt, copy, Problem } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { api, isAdmin, isSimulated, messageOf } from '../shell/session.ts';

export function Search({ player }: { player: Player }) {
  // The recording is no signal, so its version must cause the redraw. A search ignores the playhead.
  void player.live!.version.value;
  const { name: cluster, nodes, story } = player.recording;
  const hasIndex = [...nodes.values()].some(({ role }) => role === 'index');
  const isRemoved = (infoHash: string) => Number.isFinite(story.torrents.get(infoHash)?.untilMs);
  const [{ q, answer, error }, setState] = useState<{ q: string; answer?: SearchAnswer; error?: string }>({
    q: '',
  });
  const blocked = usePoll(
    isAdmin.value && hasIndex ? cluster : undefined,
    () => api.listBlocked({ params: { cluster } }),
    10_000,
    isSimulated,
  );

  async function search(words: string, earlier?: SearchAnswer) {
    try {
      const next = await api.search({ params: { cluster }, query: { q: words, page: earlier?.nextPage } });
      setState({ q: words, answer: { ...next, results: [...(earlier?.results ?? []), ...next.results] } });
    } catch (failure) {
      setState({ q: words, error: messageOf(failure) });
    }
  }

  function submit(event: SubmitEvent) {
    event.preventDefault();
    void search(String(new FormData(event.target as HTMLFormElement).get('q')));
  }

  const setBlocked = (infoHash: string, isBlocked: boolean) =>
    attempt(async () => {
      await (isBlocked ? api.blockTorrent : api.unblockTorrent)({ params: { cluster, infoHash } });
      blocked.refresh();
      return isBlocked ? 'Searches no longer find it.' : 'Searches find it again.';
    });

  const results = answer?.results.filter(({ infoHash }) => !blocked.value?.includes(infoHash));
  return (
    <section class="search" aria-label="Search">
      <h2>Search the index</h2>
      {hasIndex ? (
        <form class="add" onSubmit={submit}>
          <input
            type="search"
            name="q"
            aria-label="Words to search for"
            placeholder="Words from a name"
            required
          />
          <button type="submit" class="btn">
            Search
          </button>
        </form>
      ) : (
        <div class="row">
          <p class="hint">This cluster has no index node, and a search needs one.</p>
          {player.may('addNode') && (
            <Action onClick={() => addNode(player, { group: 'index' })}>Add an index node</Action>
          )}
        </div>
      )}
      <Problem text={error} />
      <p class="hint" role="status">
        {answer && `${answer.answeredBy.slot} found ${countOf(results!.length, 'torrent')}.`}
        {answer?.isPartial && ' It is new, so it may still lack some.'}
      </p>
      <ul class="links">
        {results?.map(({ infoHash, name, lengthBytes, seeds, magnet }) => (
          <li key={infoHash}>
            <span>
              {name}{' '}
              <small>
                {formatBytes(lengthBytes)},{' '}
                {isRemoved(infoHash) ? 'removed from this cluster' : countOf(seeds, 'seed')}
              </small>
            </span>
            <Action onClick={() => copy(magnet, 'the magnet link')}>Copy magnet link</Action>
            {isAdmin.value && <Action onClick={() => setBlocked(infoHash, true)}>Hide</Action>}
          </li>
        ))}
        {blocked.value?.map((infoHash) => (
          <li key={infoHash}>
            <small>Hidden from searches: {infoHash}</small>
            <Action onClick={() => setBlocked(infoHash, false)}>Show again</Action>
          </li>
        ))}
      </ul>
      {answer?.nextPage && <Action onClick={() => search(q, answer)}>Show older results</Action>}
    </section>
  );
}
