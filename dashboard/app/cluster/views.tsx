/** The tabs above the picture. Each view but the ring is a folder of `../pictures/`. */

import { computed, useComputed } from '@preact/signals';
import { MAX_PICTURED_PEERS } from '@skep/contract/cluster/detail-limits';
import { isPeerOrProgram, runsProgram } from '@skep/contract/cluster/roles';
import * as dhtView from '../pictures/dht/index.tsx';
import * as piecesView from '../pictures/pieces/index.tsx';
import * as programsView from '../pictures/programs/index.tsx';
import * as swarmView from '../pictures/swarm/index.tsx';
import { amend, route } from '../shell/route.ts';
import type { Player } from './player.ts';
import { ringView } from './ring-view.tsx';
import type { View } from './view.ts';

type Tab = readonly [label: string, view: View, isOffered: (player: Player) => boolean];

/** By the name in the page's URL. */
const tabs: Record<string, Tab> = {
  ring: ['Ring', ringView, ({ recording }) => recording.showsRing],
  programs: ['Programs', programsView, (player) => hasPrograms(player)],
  swarm: ['Swarm', swarmView, ({ recording }) => recording.hasFiles],
  pieces: ['Pieces', piecesView, ({ recording }) => recording.hasFiles],
  dht: ['DHT', dhtView, ({ isSimulated }) => isSimulated],
};

const pictureName = computed(() => Object.keys(tabs).find((name) => name === route.value.picture));
const hasPrograms = ({ recording }: Player) => runsProgram(recording.slots.at(-1) ?? 'peer-1');

function openTab(player: Player): string {
  const { kind, showsRing } = player.recording;
  const name = (kind.hasEngine && pictureName.value) || (hasPrograms(player) ? 'programs' : 'ring');
  return name === 'ring' && !showsRing ? 'swarm' : name;
}

const tooLarge: View = {
  Picture: () => <div class="picture" />,
  headlineOf: () => [
    'This cluster is too large for this picture.',
    `Clusters of more than ${MAX_PICTURED_PEERS} peers do not collect its data.`,
  ],
  Card: () => null,
  legendOf: () => [],
};

/** Returns the view of the open tab, or one that says why it is missing. */
export function useView(player: Player): View {
  const name = useComputed(() => player.moment.value && openTab(player)).value;
  const isTooLarge =
    useComputed(
      () => player.moment.value.nodes.filter(({ role }) => isPeerOrProgram(role)).length > MAX_PICTURED_PEERS,
    ).value && !['ring', 'programs'].includes(name);
  const [, view] = tabs[name]!;
  return isTooLarge ? tooLarge : view;
}

export function Tabs({ player }: { player: Player }) {
  void player.source.version.value;
  return (
    <nav class="tabs" aria-label="Pictures">
      {Object.entries(tabs).map(
        ([name, [label, , isOffered]]) =>
          player.recording.kind.hasEngine &&
          (name === openTab(player) || isOffered(player)) && (
            <button
              type="button"
              key={name}
              aria-current={name === openTab(player)}
              onClick={() => amend({ picture: name })}
            >
              {label}
            </button>
          ),
      )}
    </nav>
  );
}
