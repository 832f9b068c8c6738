// Sequential download, as a video player wants it. With `inOrderShare` below 1, it mixes in rarest first.
// Source: Vlavianos, Iliofotou and Faloutsos, "BiToS: Enhancing BitTorrent for Supporting Streaming
// Applications" (2006).
import type { Strategy, StrategySetup } from '@skep/p2p-core';

export default function sequential({ param, record, defaults }: StrategySetup): Strategy {
  const inOrderShare = param('inOrderShare', 1);
  let startMs: number | undefined;
  let playablePieces = 0;

  return {
    pickPiece(choice) {
      // The time from the first request until a player has the first quarter of the file. A strategy runs only
      // when the node picks a piece, so the last value is a little too low.
      startMs ??= choice.nowMs;
      while (playablePieces < choice.pieceCount && choice.has(playablePieces)) playablePieces++;
      if (playablePieces < choice.pieceCount / 4) record('firstQuarterMs', choice.nowMs - startMs);

      return choice.random() < inOrderShare ? choice.candidates()[0] : defaults.pickPiece(choice);
    },
  };
}
