/** Chooses what the page shows. */
import { computed, useComputed } from '@preact/signals';
import type { Session } from '@skep/contract';
import type { ComponentChildren } from 'preact';
import { ClusterView } from './cluster/cluster-view.tsx';
import { createCluster } from './cluster/operations.tsx';
import { type Player, runOf } from './cluster/player.ts';
import { Refresher, usePlayer } from './cluster/use-player.ts';
import { ExperimentsView } from './experiments/experiments-view.tsx';
import { ClusterFiles } from './files/cluster-files.tsx';
import { OwnFiles } from './files/own-files.tsx';
import { formatDuration } from './model/format.ts';
import { Bar } from './shell/bar.tsx';
import { Action, notice, openDialog, Problem } from './shell/dialog.tsx';
import { usePoll } from './shell/hooks.ts';
import { route, visit, visitCluster } from './shell/route.ts';
import { api, isCommand, mayCall, serverLostAtMs, session } from './shell/session.ts';
import { SignInPage } from './shell/sign-in.tsx';

const viewNames = { cluster: 'Cluster', files: 'Files', experiments: 'Experiments' };
const NEW_CLUSTER = '+';
// Separate signals, so that a moving playhead does not redraw the whole page.
const view = computed(() => route.value.view ?? 'cluster');
const wantedCluster = computed(() => route.value.cluster);
const wantedRun = computed(() => route.value.run);

export const App = () => (
  <>
    <Page />
    <ServerLost />
    <Overlays />
  </>
);

function ServerLost() {
  const lostAtMs = serverLostAtMs.value;
  return lostAtMs === undefined ? null : <ConnectionLost lostAtMs={lostAtMs} />;
}

export const Overlays = () => (
  <>
    {openDialog.value}
    <p class="notice" role="status">
      {notice.value}
    </p>
  </>
);

function Page() {
  const current = session.value;
  if (typeof current === 'object' && !current.hasSeedbox) return <Clusters session={current} />;
  const waiting = (
    <Empty title={current === 'loading' ? 'Loading…' : 'The server does not answer'}>
      {current === 'unreachable' && <p>The page keeps trying.</p>}
    </Empty>
  );
  return (
    <>
      <Bar />
      <main>
        {typeof current === 'object' ? <OwnFiles /> : current === 'refused' ? <SignInPage /> : waiting}
      </main>
    </>
  );
}

export const Empty = ({ title, children }: { title: string; children?: ComponentChildren }) => (
  <section class="empty" id="stage">
    <h1>{title}</h1>
    {children}
  </section>
);

function Clusters({ session: { hasStudies } }: { session: Session }) {
  const listClusters = () => api.listClusters({ query: { nodes: 'none' } });
  const { value: clusters, error: listError, refresh } = usePoll('', listClusters, 2_000);
  const [name, run] = [wantedCluster.value, wantedRun.value];
  const cluster = name === undefined ? clusters?.[0] : clusters?.find((each) => each.name === name);
  const { player, error } = usePlayer(run, cluster);

  function choose({ currentTarget: select }: { currentTarget: HTMLSelectElement }) {
    if (select.value !== NEW_CLUSTER) return visitCluster({ cluster: select.value });
    select.value = run === undefined ? (cluster?.name ?? '') : '';
    createCluster(refresh);
  }

  function linked() {
    if (player === undefined || view.peek() === 'experiments') return {};
    return { cluster: run === undefined ? player.recording.name : undefined };
  }

  const noCluster = (
    <Empty title={name === undefined ? 'No cluster is running' : `There is no cluster ${name}`}>
      <p>
        {name === undefined ? '' : 'It may have been deleted. '}
        {mayCall('createCluster') ? 'Start one here, or with' : 'Start one with'} <code>skep up</code>.
      </p>
      <div class="row">
        {mayCall('createCluster') && (
          <Action kind="strong" onClick={() => createCluster(refresh)}>
            Start one
          </Action>
        )}
        {clusters?.[0] && (
          <Action onClick={() => visitCluster({ cluster: clusters[0]!.name })}>
            Show {clusters[0].name}
          </Action>
        )}
        {hasStudies && <Action onClick={() => visit({ view: 'experiments' })}>Open the experiments</Action>}
      </div>
    </Empty>
  );
  const endedRun = runOf(name);
  const runEnded = (
    <Empty title="This run has ended">
      <div class="row">
        <Action kind="strong" onClick={() => visit({ view: 'experiments', cluster: undefined })}>
          Show the results
        </Action>
        <Action onClick={() => visitCluster({ run: endedRun, cluster: undefined })}>Replay it</Action>
      </div>
    </Empty>
  );
  const nothing = endedRun ? runEnded : noCluster;
  const loading = (
    <Empty title={error ? 'This run cannot be replayed' : 'Loading…'}>
      <Problem text={error ?? listError} />
    </Empty>
  );
  const hasNothing = run === undefined && clusters !== undefined && cluster === undefined;
  return (
    <>
      <Bar linked={linked}>
        <select
          class="which"
          aria-label="Cluster"
          value={run === undefined ? (cluster?.name ?? '') : ''}
          onChange={choose}
        >
          {(run !== undefined || cluster === undefined) && (
            <option value="">{run ? `Replay: ${player?.recording.name ?? run}` : 'No cluster'}</option>
          )}
          {clusters?.map((each) => (
            <option key={each.uid}>{each.name}</option>
          ))}
          {mayCall('createCluster') && <option value={NEW_CLUSTER}>New cluster…</option>}
        </select>
        <Views hasStudies={hasStudies} player={player} />
      </Bar>
      <main>
        {player?.live && <Refresher key={cluster?.uid} player={player} live={player.live} />}
        {view.value === 'experiments' ? (
          <ExperimentsView />
        ) : player ? (
          <Playing key={run ?? cluster?.uid} player={player} loading={loading} />
        ) : hasNothing ? (
          nothing
        ) : (
          loading
        )}
      </main>
    </>
  );
}

export function Views({ hasStudies, player }: { hasStudies: boolean; player?: Player | undefined }) {
  void player?.source.version.value;
  const isHidden: Record<string, boolean> = {
    experiments: !hasStudies,
    files: player?.recording.hasFiles === false,
  };
  return (
    <nav aria-label="Views">
      {Object.entries(viewNames).map(
        ([each, label]) =>
          !isHidden[each] && (
            <button
              type="button"
              key={each}
              aria-current={each === view.value}
              onClick={() => visit({ view: each })}
            >
              {label}
            </button>
          ),
      )}
    </nav>
  );
}

export function Playing({ player, loading }: { player: Player; loading: ComponentChildren }) {
  const isReady = useComputed(() => player.source.version.value > 0).value;
  const lostAtMs = player.live?.lostAtMs.value;
  // The stream can break while the server still answers. Otherwise `App` has the message.
  const isTold = serverLostAtMs.value !== undefined && !isCommand.value;
  return (
    <div class={lostAtMs === undefined ? 'playing' : 'playing stale'}>
      {lostAtMs !== undefined && !isTold && <ConnectionLost lostAtMs={lostAtMs} />}
      {!isReady ? (
        loading
      ) : view.value === 'files' ? (
        <ClusterFiles player={player} />
      ) : (
        <ClusterView player={player} />
      )}
    </div>
  );
}

function ConnectionLost({ lostAtMs }: { lostAtMs: number }) {
  const ageMs = usePoll(
    '',
    async () => 1_000 * Math.round((performance.now() - lostAtMs) / 1_000),
    1_000,
  ).value;
  return (
    <p class="lost">
      <b role="alert">The connection is lost.</b> {ageMs ? `This page is ${formatDuration(ageMs)} old.` : ''}{' '}
      The page keeps trying.
    </p>
  );
}
