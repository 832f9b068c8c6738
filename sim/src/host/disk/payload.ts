/**
 * Implements `Payload` for a simulated machine. Pieces and files hold extents (see extent.ts), so payload is
 * moved and stored without copying.
 */
import { type Content, type ContentLayout, HostError, type Payload, type PieceBuffer } from '@skep/host';
import type { SimProcess } from '../sim-process.ts';
import { SimContent } from './content.ts';
import type { SimDisk } from './disk.ts';
import { RealExtent } from './extent.ts';
import { SimPiece } from './piece.ts';

export class SimPayload implements Payload {
  readonly #process: SimProcess;
  readonly #disk: SimDisk;

  constructor(process: SimProcess, disk: SimDisk) {
    this.#process = process;
    this.#disk = disk;
  }

  openContent(layout: ContentLayout): Promise<Content> {
    const unsafe = layout.files.find((file) => !isSafe(file.path));
    return this.#process.promise((resolve, reject) => {
      this.#process.later(0, () => {
        if (unsafe === undefined) resolve(new SimContent(this.#process, this.#disk, layout));
        else
          reject(
            new HostError('unsafe-path', `"${unsafe.path}" could escape the content directory. Rename it.`),
          );
      });
    });
  }

  allocatePiece(length: number): PieceBuffer {
    return new SimPiece(length);
  }

  fillPiece(piece: PieceBuffer, offset: number, bytes: Uint8Array): void {
    if (!(piece instanceof SimPiece)) throw new TypeError('the piece belongs to another Host');
    piece.put(offset, RealExtent.of(bytes.slice()));
  }
}

/** Callers already sanitise paths. The Host checks again as a second defence against path traversal. */
function isSafe(path: string): boolean {
  return (
    !path.includes('\0') && path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
  );
}
