import type { NodePieces, PieceMap } from '@skep/contract';
import { decodePieceMap } from '@skep/contract/cluster/piece-map';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { useSize } from '../shell/hooks.ts';
import { freshContext, palette } from '../shell/theme.ts';

const ROW_HEIGHT = 14;
const NAME_WIDTH = 66;

interface PieceBarsProps {
  readonly rows: readonly (PieceMap & Partial<NodePieces>)[];
  /** The text for screen readers. */
  readonly label: string;
  readonly hasNames?: boolean;
}

/** One bar per node, with a mark for each piece that the node has. */
export function PieceBars({ rows, label, hasNames }: PieceBarsProps) {
  const { ref, width } = useSize<HTMLDivElement>();
  const canvas = useRef<HTMLCanvasElement>(null);
  const colour = palette.value;
  const height = rows.length * ROW_HEIGHT;
  useLayoutEffect(() => {
    const context = freshContext(canvas.current!, width, height);
    const left = hasNames ? NAME_WIDTH : 0;
    context.font = '11px system-ui, sans-serif';
    for (const [place, row] of rows.entries()) {
      const flags = decodePieceMap(row);
      const step = (width - left) / flags.length;
      const y = place * ROW_HEIGHT;
      context.fillStyle = colour('soft');
      if (hasNames) context.fillText(row.slot ?? '', 0, y + 10);
      context.fillStyle = colour('cell');
      context.fillRect(left, y + 1, width - left, ROW_HEIGHT - 3);
      context.fillStyle = colour('honey');
      context.beginPath();
      for (const [bit, has] of flags.entries())
        if (has) context.rect(left + bit * step, y + 1, step > 3 ? step - 0.8 : step, ROW_HEIGHT - 3);
      context.fill();
    }
  }, [rows.map(({ slot, bitfield }) => `${slot} ${bitfield}`).join(), width, colour]);
  return (
    <div ref={ref} class="pieces">
      <canvas ref={canvas} role="img" aria-label={label} style={{ width: '100%', height: `${height}px` }} />
    </div>
  );
}
