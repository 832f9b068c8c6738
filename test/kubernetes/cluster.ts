/** Helpers for the tests on Kubernetes. `with-cluster` starts the cluster and runs them in its network. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const chart = join(import.meta.dirname, '../../charts/skep');

const directory = process.env.SKEP_TEST_CLUSTER ?? '';
if (directory === '') throw new Error('These tests need a cluster. Run them with npm run test:kubernetes.');

/** Resolves with the standard output. Rejects if the program fails. */
export async function run(program: string, args: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)(program, args, { maxBuffer: 64_000_000 });
  running.child.stdin!.on('error', () => undefined).end(input);
  return (await running).stdout.trim();
}

/** Copies an image from Docker to both Kubernetes nodes as `kind load` does, unless they have it. Returns its name. */
export async function loadImage(image: string): Promise<string> {
  const script = `on-node $1 ctr -n k8s.io images list -q | grep -q "/$0$" ||
    docker save "$0" | on-node $1 ctr -n k8s.io images import --digests -`;
  await Promise.all(
    ['1', '2'].map((node) =>
      // The lock keeps two test files from importing the same image.
      run('flock', [join(directory, `import-${node}.lock`), 'bash', '-c', script, image, node]),
    ),
  );
  return image;
}

/** A namespace that enforces a Pod Security Standard. The chart's release `skep` gets a volume on node1. */
export async function createNamespace(standard: 'restricted' | 'privileged' = 'restricted') {
  const name = `test-${randomBytes(4).toString('hex')}`;
  const kubectl = (...args: string[]) => run('kubectl', ['--namespace', name, ...args]);
  const apply = (manifest: object | string) =>
    run(
      'kubectl',
      ['--namespace', name, 'apply', '--filename', '-'],
      typeof manifest === 'string' ? manifest : JSON.stringify(manifest),
    );
  /** Prepares the volume of a future claim, because this cluster has no storage class. Returns its folder. */
  const addVolume = async (claim: string, hosts: readonly string[], isReserved = true) => {
    const path = join(directory, 'volumes', `${name}-${claim}`);
    mkdirSync(path, { recursive: true });
    const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: hosts }];
    await apply({
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `${name}-${claim}`, labels: { test: name } },
      spec: {
        capacity: { storage: '10Gi' },
        accessModes: ['ReadWriteOnce', 'ReadWriteMany'],
        ...(isReserved ? { claimRef: { namespace: name, name: claim } } : { storageClassName: name }),
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      },
    });
    return path;
  };
  const labels = { 'pod-security.kubernetes.io/enforce': standard };
  await apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } });
  await addVolume('skep', ['node1']);
  return {
    name,
    kubectl,
    apply,
    addVolume,
    /**
     * Adds volumes for programs. Like network storage, they work on both nodes. Only this namespace's claims
     * can take them: see `separate_disks` in start-kubernetes.sh.
     */
    async addDisks(count: number) {
      await kubectl('label', 'namespace', name, 'own-disks=yes');
      return Promise.all(
        Array.from({ length: count }, () =>
          addVolume(randomBytes(4).toString('hex'), ['node1', 'node2'], false),
        ),
      );
    },
    helm: (...args: string[]) => run('helm', ['--namespace', name, ...args]),
    async remove() {
      await kubectl('delete', 'namespace', name, '--wait=false');
      await kubectl('delete', 'persistentvolumes', '--selector', `test=${name}`, '--wait=false');
    },
  };
}

export type Namespace = Awaited<ReturnType<typeof createNamespace>>;
