import type { PieceMap } from '@skep/contract';
import { decodePieceMap } from '@skep/contract/cluster/piece-map';
import { useMemo } from 'preact/hooks';

/** A bar with a mark for each piece that one node has. `label` is the text for screen readers. */
export function PieceBar({ pieces, label }: { pieces: PieceMap; label: string }) {
  const flags = useMemo(() => decodePieceMap(pieces), [pieces]);
  const d = useMemo(() => flags.map((has, bit) => (has ? `M${bit} 0h1v1h-1z` : '')).join(''), [flags]);
  return (
    <svg
      class="pieces"
      viewBox={`0 0 ${flags.length} 1`}
      preserveAspectRatio="none"
      role="img"
      aria-label={label}
    >
      <path d={d} />
    </svg>
  );
}
