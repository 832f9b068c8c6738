// Sequential download, as a video player wants it. With `inOrderShare` below 1, it mixes in rarest first.
// Source: Vlavianos, Iliofotou and Faloutsos, "BiToS: Enhancing BitTorrent for Supporting Streaming
// Applications" (2006).
import type { Strategy, StrategySetup } from '@skep/p2p-core';

export default function sequential({ param, record, defaults }: StrategySetup): Strategy {
  const inOrderShare = param('inOrderShare', 1);
  let playablePieces = 0;

  return {
    pickPiece: (choice) =>
      choice.random() < inOrderShare ? choice.candidates()[0] : defaults.pickPiece(choice),

    // Records the time until a player has the first quarter of the file.
    onPiece({ has, pieceCount, nowMs, startedMs }) {
      if (playablePieces >= pieceCount / 4) return;
      while (playablePieces < pieceCount && has(playablePieces)) playablePieces++;
      record('firstQuarterMs', nowMs - startedMs);
    },
  };
}
