/** The Cluster view. */

import type { Role } from '@skep/contract/cluster/identity';
import { isPeerOrProgram } from '@skep/contract/cluster/roles';
import { verdictWords } from '@skep/contract/study/command-state';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { changeAt } from '../model/changes.ts';
import type { Words } from '../model/headline.ts';
import { isRunning, type NodeMoment } from '../model/moment.ts';
import { Action, Dialog, show } from '../shell/dialog.tsx';
import { amend } from '../shell/route.ts';
import { ActiveFaults, Feed, MissingCard, UpdateCard } from './cards.tsx';
import { askFault, refusalOf } from './faults.tsx';
import { askTests, showDiagram } from './inspect.tsx';
import { selected } from './node-button.ts';
import { NodeCard } from './node-card.tsx';
import { NodeList } from './node-list.tsx';
import { additionsOf, addNode, deleteCluster } from './operations.tsx';
import type { Player } from './player.ts';
import { Timeline } from './timeline.tsx';
import type { View } from './view.ts';
import { Tabs, useView } from './views.tsx';

const ANNOUNCE_EVERY_MS = 5_000;

export function ClusterView({ player }: { player: Player }) {
  useKeys(player);
  const view = useView(player);
  return (
    <div class="cluster">
      <section class="stage" id="stage" tabIndex={-1} aria-label="The cluster">
        <Headline player={player} view={view} />
        <Tabs player={player} />
        <view.Picture player={player} />
        <Legend player={player} view={view} />
        <div class="toolbar">{player.live && <Toolbar player={player} />}</div>
      </section>
      <Side player={player} view={view} />
      <NodeList player={player} />
      <Timeline player={player} />
    </div>
  );
}

/** An update or a change of members explains the state of the nodes, so it comes first. */
function withChange({ recording, timeMs }: Player, words: Words): Words {
  const change = changeAt(recording.changes, timeMs.value);
  if (change === undefined) return words;
  const [headline, ...background] = words;
  return [`${change.text} ${headline}`, change.problem, ...background];
}

/** The nodes of a failed run may look well, so a kept cluster leads with its verdict. */
function wordsOf(player: Player, view: View): Words {
  const words = withChange(player, view.headlineOf(player));
  const { judged } = player.recording;
  if (judged === undefined || judged.atMs > player.timeMs.value) return words;
  return [`The run ${verdictWords[judged.data.verdict]}. ${words[0]}`, judged.data.reason];
}

function Headline({ player, view }: { player: Player; view: View }) {
  const [headline, ...background] = wordsOf(player, view);
  const announcer = useRef<HTMLParagraphElement>(null);
  // Screen readers get only the main sentence, and not too often.
  useEffect(() => {
    // The timer can fire once more after Preact has cleared the ref.
    const element = announcer.current!;
    const timer = setInterval(() => {
      const [text] = wordsOf(player, view);
      if (element.textContent !== text) element.textContent = text;
    }, ANNOUNCE_EVERY_MS);
    return () => clearInterval(timer);
  }, [player, view]);
  return (
    <header>
      {player.live && !player.isSimulated && !player.isFollowing.value && (
        <p class="replay">
          <b>Replay of the past</b>
          <Action onClick={() => player.seek(Infinity)}>Go live</Action>
        </p>
      )}
      <h1>{headline}</h1>
      <p class="background">{background.filter(Boolean).join(' ')}</p>
      <p ref={announcer} class="unseen" aria-live="polite" />
    </header>
  );
}

const Legend = ({ player, view }: { player: Player; view: View }) => (
  <ul class="legend" aria-label="Legend">
    {view.legendOf(player).map(([icon, text], place) => (
      <li key={place}>
        {icon} {text}
      </li>
    ))}
  </ul>
);

function Side({ player, view }: { player: Player; view: View }) {
  const node = player.moment.value.nodes.find(({ slot }) => slot === selected.value);
  const cards = useRef<HTMLDivElement>(null);
  const shownSlot = useRef(selected.peek());
  // On a phone, the cards are below the picture. A page that opens with a selected node shows the picture first.
  useLayoutEffect(() => {
    if (node && node.slot !== shownSlot.current) cards.current!.scrollIntoView({ block: 'nearest' });
    shownSlot.current = selected.peek();
  }, [node?.slot]);
  return (
    <aside class="side" aria-label="Details and events">
      <UpdateCard player={player} />
      <div ref={cards} class="cards">
        <view.Card player={player} />
        {node && <NodeCard player={player} node={node} />}
      </div>
      <MissingCard player={player} />
      <ActiveFaults player={player} />
      <Feed player={player} />
    </aside>
  );
}

/** The nodes that a fault can hit. The selected one comes first, so that dialogs propose it. */
function targets(
  { actionMoment: { nodes }, recording }: Player,
  hasRole: (role: Role) => boolean = () => true,
): string[] {
  const rank = ({ slot, leads }: NodeMoment) =>
    slot === selected.peek() ? 0 : leads || slot === 'peer-1' ? 2 : 1;
  return nodes
    .filter((node) => isRunning(node) && hasRole(node.role))
    .filter((node) => recording.showsRing || node.role !== 'bootstrap')
    .sort((a, b) => rank(a) - rank(b))
    .map(({ slot }) => slot);
}

function killLeader(player: Player): void {
  const { leader } = player.actionMoment;
  askFault(
    player,
    'crash',
    targets(player).filter((slot) => slot === leader),
  );
}

const cutOff = (player: Player) => askFault(player, 'partition', targets(player));

function Toolbar({ player }: { player: Player }) {
  const { name: cluster, kind, showsRing } = player.recording;
  const showsLeader = kind.electsLeader && showsRing;
  const diagram = showsLeader ? (
    <Action onClick={() => showDiagram(cluster)}>Space-time diagram</Action>
  ) : null;
  // All other actions of the toolbar need the same role as a fault.
  if (!player.may('injectFault')) return diagram;
  const more = (
    <Dialog title={`Cluster ${cluster}`}>
      <p>Select a node to see the actions for that node.</p>
      <div class="menu">
        {additionsOf(player).map(([label, node]) => (
          <Action key={label} onClick={() => addNode(player, node)}>
            {label}
          </Action>
        ))}
        <Action onClick={() => askTests(cluster, kind.hasEngine)}>
          {kind.hasEngine ? 'Test the nodes' : 'Run a script'}
        </Action>
        {diagram}
        {!player.isSimulated && (
          <Action kind="harm" onClick={() => deleteCluster(cluster)}>
            Delete the cluster
          </Action>
        )}
      </div>
    </Dialog>
  );
  return (
    <>
      {showsLeader && (
        <Action kind="harm" shortcut="K" onClick={() => killLeader(player)}>
          Kill the leader
        </Action>
      )}
      <Action kind="harm" onClick={() => askFault(player, 'crash', targets(player, isPeerOrProgram))}>
        Kill a {kind.peerNoun}
      </Action>
      {(kind.hasEngine || !refusalOf(player, 'partition')) && (
        <Action
          kind="harm"
          shortcut="C"
          refusal={refusalOf(player, 'partition')}
          onClick={() => cutOff(player)}
        >
          Cut a node off
        </Action>
      )}
      <Action onClick={() => show(more)}>More…</Action>
    </>
  );
}

/** Space plays, the arrows go from event to event, and Esc closes the node's card. K and C open dialogs. */
export function useKeys(player: Player): void {
  useEffect(() => {
    function onKey(event: KeyboardEvent) {
      const target = event.target as Element;
      const isTyping = target.closest('dialog, textarea, select, input:not([type=range])');
      if (isTyping || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
      const canAct = player.may('injectFault');
      const actions: Record<string, (() => void) | false> = {
        ' ': !target.closest('button, a') && (() => player.togglePlaying()),
        arrowleft: () => player.step(-1),
        arrowright: () => player.step(1),
        escape: () => amend({ node: undefined }),
        k: canAct && player.recording.showsRing && (() => killLeader(player)),
        c: canAct && (() => cutOff(player)),
      };
      const action = actions[event.key.toLowerCase()];
      if (!action) return;
      event.preventDefault();
      action();
    }
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, [player]);
}
