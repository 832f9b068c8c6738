/** Content for real machines. Each seeder generates its own copy, so no runner has to transfer a file. */
import type { ApiClient, ContentPlan, NodeView } from '@skep/contract';
import { generateFile, type Host } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { type ContentPort, describeContent, type ExperimentContent } from './content.ts';
import { Subject } from './subject.ts';

export interface GeneratedContentOptions {
  readonly cluster: string;
  /** The run's random seed. */
  readonly seed: string;
  /** A directory that holds one copy while the torrent is created. The copy is deleted afterwards. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

const POLL_INTERVAL_MS = 100;
/** A seeder has this much time, plus the time to write and check the content at `MIN_BYTES_PER_MS`. */
const BASE_TIMEOUT_MS = 60_000;
const MIN_BYTES_PER_MS = 5_000;

/** `make` resolves when the seeders are seeding, so download times do not include their preparation. */
export function generatedContent(
  { host, api }: { readonly host: Host; readonly api: ApiClient },
  { cluster, seed, scratch, signal }: GeneratedContentOptions,
): ContentPort {
  const { clock, files } = host;
  const subject = new Subject({ api, clock, signal }, cluster);

  async function describe({ name, bytes: lengthBytes, pieceSize }: ContentPlan): Promise<ExperimentContent> {
    const contentSeed = `${seed}/${name}`;
    const path = `${scratch}/${name}`;
    // A crash may have left a file with another seed.
    await files.remove(path);
    try {
      await generateFile(host, { path, seed: contentSeed, lengthBytes, signal });
      return {
        ...(await describeContent(host, { contentRoot: scratch, name, pieceSize })),
        source: { contentSeed },
      };
    } finally {
      await files.remove(path);
    }
  }

  async function generate(plan: ContentPlan, seeders: readonly string[]): Promise<ExperimentContent> {
    const { name, bytes } = plan;
    const content = await describe(plan);
    await subject.addTorrent(content, seeders, []);
    const giveUpAtMs = clock.now() + BASE_TIMEOUT_MS + bytes / MIN_BYTES_PER_MS;
    for (;;) {
      const nodes = (await subject.poll())?.nodes ?? [];
      const waiting = seeders.find((slot) => holdingOf(nodes, slot, content)?.state !== 'seeding');
      if (waiting === undefined) return content;
      const holding = holdingOf(nodes, waiting, content);
      if (holding?.state === 'error' || clock.now() > giveUpAtMs) {
        // The node wrote the message, and it ends up in terminals.
        const reason = (holding?.message ?? 'timed out').slice(0, 400).replace(/\p{C}/gu, ' ');
        return { ...content, problem: `${waiting} could not generate ${name}: ${reason}` };
      }
      await sleep(clock, POLL_INTERVAL_MS, signal);
    }
  }

  const prepared = new Map<string, ExperimentContent>();
  return {
    prepare: async (plan, seeders) => void prepared.set(plan.name, await generate(plan, seeders)),
    make: async (plan, seeders) => prepared.get(plan.name) ?? generate(plan, seeders),
  };
}

function holdingOf(nodes: readonly NodeView[], slot: string, { infoHash }: ExperimentContent) {
  return nodes.find((node) => node.slot === slot)?.torrents.find((each) => each.infoHash === infoHash);
}
