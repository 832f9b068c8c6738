/** The Pieces view: peers by pieces, with the number of copies of each piece. */
import { useLayoutEffect, useRef } from 'preact/hooks';
import { selected, toggleSelected } from '../../cluster/node-button.ts';
import type { View } from '../../cluster/view.ts';
import { countOf } from '../../model/format.ts';
import { useSize } from '../../shell/hooks.ts';
import { freshContext, palette } from '../../shell/theme.ts';
import { Bars, Icon } from '../parts.tsx';
import { ageNotice, cached } from '../shared.ts';
import { boardOf, piecesWith, type Supply } from './board.ts';
import { drawBoard, gridOf } from './draw.ts';
import { wordsOf } from './words.ts';

/** The parts of the view share one board per moment. */
const boardAt = cached(boardOf);

export const headlineOf: View['headlineOf'] = ({
  moment: { value: moment },
  recording,
  isFollowing,
  live,
}) => {
  const board = boardAt(moment, recording);
  if (board) return [...wordsOf(board), ageNotice(moment, recording)];
  if (moment.torrent === undefined) return ['The cluster has no file at this moment.'];
  if (isFollowing.value) return ['Waiting for the peers to report their pieces…'];
  const reason = live ? 'A live cluster reports them only while a page shows it.' : '';
  return ['The pieces of this moment were not recorded.', reason];
};

export const Picture: View['Picture'] = ({ player }) => {
  const { ref, width, height } = useSize<HTMLDivElement>();
  const canvas = useRef<HTMLCanvasElement>(null);
  const board = boardAt(player.moment.value, player.recording);
  const grid = board?.rows.length && width > 0 ? gridOf(board, width, height) : undefined;
  const look = { colour: palette.value, selected: selected.value };
  useLayoutEffect(() => {
    if (board && grid) drawBoard(freshContext(canvas.current!, width, height), { board, grid, ...look });
  });

  function select({ offsetY }: MouseEvent) {
    const row = board!.rows[Math.floor((offsetY - grid!.top) / grid!.rowHeight)];
    if (row) toggleSelected(row.slot);
  }

  return (
    <div ref={ref} class="picture">
      {grid && (
        <canvas
          ref={canvas}
          role="img"
          aria-label="A row for each peer and a column for each piece. The card “Who has the pieces” sums it up."
          onClick={select}
        />
      )}
    </div>
  );
};

const supplies: readonly (readonly [Supply, label: string, colour: string])[] = [
  ['all', 'All downloaders', 'honey'],
  ['some', 'Some downloaders', 'honey'],
  ['seed', 'Only a seed', 'soft'],
  ['missing', 'Nobody yet', 'faint'],
  ['lost', 'Lost', 'dead'],
];

export const Card: View['Card'] = ({ player }) => {
  const board = boardAt(player.moment.value, player.recording);
  if (board === undefined) return null;
  const { columns, unit, unknown } = board;
  const bars = supplies.map(
    ([supply, label, colour]) => [label, piecesWith(board, supply).length, colour] as const,
  );
  return (
    <div class="card">
      <h2>Who has the pieces</h2>
      <Bars bars={bars} total={columns.length} />
      <p>Peers can trade only if they have different pieces. A piece with one copy dies with its owner.</p>
      {unit === 'part' && <p>Each part is a run of pieces. A peer has it when it has them all.</p>}
      {unknown > 0 && <p>The picture omits {countOf(unknown, 'peer')} whose pieces are unknown.</p>}
    </div>
  );
};

const cellOf = (colour: string) => (
  <Icon colour={colour}>
    <path d="M-6-6H6V6H-6Z" />
  </Icon>
);

export const legendOf: View['legendOf'] = () => [
  [cellOf('honey'), 'a downloader has the piece'],
  [cellOf('soft'), 'a seed has it'],
  [cellOf('cell'), 'lacks it'],
  [cellOf('dead'), 'lost (×): no copy is left'],
];
