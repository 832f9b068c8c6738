/** The tabs above the picture. Each view but the ring is a folder of `../pictures/`, and loads when it opens. */

import { computed, signal, useComputed } from '@preact/signals';
import { MAX_PICTURED_PEERS } from '@skep/contract/cluster/detail-limits';
import { runsProgram } from '@skep/contract/cluster/kinds';
import type { Words } from '../model/headline.ts';
import { amend, route } from '../shell/route.ts';
import type { Player } from './player.ts';
import { ringView } from './ring-view.tsx';
import type { View } from './view.ts';

/** By the name of the folder. */
const tabs: Record<string, readonly [label: string, isOffered: (player: Player) => boolean]> = {
  ring: ['Ring', ({ recording }) => recording.showsRing],
  programs: ['Programs', (player) => hasPrograms(player)],
  swarm: ['Swarm', ({ recording }) => recording.hasFiles],
  pieces: ['Pieces', ({ recording }) => recording.hasFiles],
  dht: ['DHT', ({ isSimulated }) => isSimulated],
};

const pictureName = computed(() => Object.keys(tabs).find((name) => name === route.value.picture));
const hasPrograms = ({ recording }: Player) => runsProgram(recording.slots.at(-1) ?? 'peer-1');

function openTab(player: Player): string {
  const { kind, showsRing } = player.recording;
  const name = (kind.hasEngine && pictureName.value) || (hasPrograms(player) ? 'programs' : 'ring');
  return name === 'ring' && !showsRing ? 'swarm' : name;
}

const views = signal<Record<string, View>>({ ring: ringView });
const requested = new Set(['ring']);

function notice(...words: Words): View {
  const Picture = () => <div class="picture" />;
  return { Picture, headlineOf: () => words, Card: () => null, legendOf: () => [] };
}

const loading = notice('Loading the picture…');
const missing = notice(
  'This picture could not be loaded.',
  'Reload the page. A copy of the page needs the files picture-*.js beside it.',
);
const tooLarge = notice(
  'This cluster is too large for this picture.',
  `Clusters of more than ${MAX_PICTURED_PEERS} peers do not collect its data.`,
);

/** The script leaves its exports and styles on its own element. See dashboard/src/index.ts. */
function load(name: string): void {
  requested.add(name);
  const script: HTMLScriptElement & { view?: View; styles?: string } = document.createElement('script');
  script.src = `picture-${name}.js`;
  script.onload = script.onerror = () => {
    // The page's security policy would reject a new style element.
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(script.styles ?? '');
    document.adoptedStyleSheets.push(sheet);
    views.value = { ...views.peek(), [name]: script.view ?? missing };
  };
  document.head.append(script);
}

/** Loads all pictures now, instead of when their tabs open. */
export function loadPictures(): void {
  for (const name of Object.keys(tabs)) if (!requested.has(name)) load(name);
}

/** Returns the view of the open tab, or one that says why it is missing. */
export function useView(player: Player): View {
  const name = useComputed(() => player.moment.value && openTab(player)).value;
  const isTooLarge =
    useComputed(
      () => player.moment.value.nodes.filter(({ role }) => role === 'peer').length > MAX_PICTURED_PEERS,
    ).value && !['ring', 'programs'].includes(name);
  if (isTooLarge) return tooLarge;
  if (!requested.has(name)) load(name);
  return views.value[name] ?? loading;
}

export function Tabs({ player }: { player: Player }) {
  void player.source.version.value;
  return (
    <nav class="tabs" aria-label="Pictures">
      {Object.entries(tabs).map(
        ([name, [label, isOffered]]) =>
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
