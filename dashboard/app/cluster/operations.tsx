/** The actions that change a cluster's size, and that create and delete clusters. */

import type { NewNode, NodeView } from '@skep/contract';
import { describeDisks } from '@skep/contract/cluster/disk-names';
import { OTHERS } from '@skep/contract/cluster/layout';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { attempt, Choice, Dialog, Field, show, type Values } from '../shell/dialog.tsx';
import { amend, visitCluster } from '../shell/route.ts';
import { api } from '../shell/session.ts';
import type { Player } from './player.ts';
import { Warnings } from './warnings.tsx';

type Addition = readonly [label: string, node: NewNode];

const skepNodes: readonly Addition[] = [
  ['Add a peer', { group: OTHERS }],
  ['Add a bootstrap node', { group: 'bootstrap' }],
  ['Add an index node', { group: 'index' }],
];

/** The nodes that can join this cluster. Attackers cannot. */
export function additionsOf({ recording: { spec, kind } }: Player): Addition[] {
  const ofGroups = Object.entries(spec?.groups ?? {})
    .filter(([, { attack }]) => !attack)
    .map(([group]): Addition => [`Add a node to ${group}`, { group }]);
  return kind.hasEngine ? [...skepNodes, ...ofGroups] : ofGroups;
}

export const addNode = ({ recording }: Player, body: NewNode) =>
  attempt(async () => {
    const { slot } = await api.addNode({ params: { cluster: recording.name }, body });
    amend({ t: undefined });
    return `Added ${slot}. It is starting.`;
  });

/** Goes live, asks, and then acts. */
function confirmThen(
  player: Player,
  question: { title: string; confirm: string },
  content: ComponentChildren,
  act: (values: Values) => Promise<unknown>,
) {
  player.showActionMoment();
  show(
    <Dialog
      {...question}
      isHarmful
      onConfirm={(values) => act(values).then(() => amend({ t: undefined, node: undefined }))}
    >
      {content}
    </Dialog>,
  );
}

export const removeNode = (player: Player, slot: string) =>
  confirmThen(
    player,
    { title: `Remove ${slot}?`, confirm: 'Remove it' },
    <>
      <p>
        It stops, and nothing replaces it. Data that only this node has is lost to the cluster, but the disk
        of a program stays.
      </p>
      <Warnings player={player} slot={slot} override="Remove it anyway (--max-unavailable)" />
    </>,
    ({ text }) =>
      api.removeNode({
        params: { cluster: player.recording.name, slot },
        query: { maxUnavailable: text('override') ? '100%' : undefined },
      }),
  );

export const stopNode = (player: Player, slot: string) =>
  confirmThen(
    player,
    { title: `Stop ${slot}?`, confirm: 'Stop it' },
    <>
      <p>Its program stops gracefully, and stays down until you start it. Its machine and its disk stay.</p>
      <Warnings player={player} slot={slot} />
    </>,
    () => api.stopNode({ params: { cluster: player.recording.name, slot } }),
  );

export const startNode = ({ recording }: Player, slot: string) =>
  attempt(async () => {
    await api.startNode({ params: { cluster: recording.name, slot } });
    return `${slot} is starting.`;
  });

export const restartNode = (player: Player, { slot, group }: NodeView) =>
  confirmThen(
    player,
    { title: `Restart ${slot}?`, confirm: 'Restart' },
    <>
      <p>
        Each program stops gracefully when its group can spare it, and starts again on its machine. The leader
        goes last.
      </p>
      <Choice
        label="Programs"
        name="nodes"
        options={{ [slot]: `Only ${slot}`, [group]: `All of ${group}` }}
      />
      <Warnings player={player} slot={slot} />
    </>,
    ({ text }) =>
      api.restartNodes({ params: { cluster: player.recording.name }, body: { nodes: text('nodes') } }),
  );

/** Does the same as `skep nodes redeploy`, with or without `--force`. */
export function redeployNode(player: Player, slot: string): void {
  const cluster = player.recording.name;
  confirmThen(
    player,
    { title: `Redeploy ${slot}?`, confirm: 'Redeploy it' },
    <Redeployment player={player} slot={slot} />,
    ({ text }) =>
      text('force')
        ? api.redeployNode({ params: { cluster, slot } })
        : api.startUpdate({ params: { cluster }, body: { nodes: slot } }),
  );
}

function Redeployment({ player, slot }: { player: Player; slot: string }) {
  const [isForced, setIsForced] = useState(false);
  return (
    <>
      <p>
        A rolling update waits until the cluster can spare this node. It then replaces its machine, and checks
        the new one.
      </p>
      <label class="check">
        <input
          type="checkbox"
          name="force"
          onChange={({ currentTarget }) => setIsForced(currentTarget.checked)}
        />
        Replace it at once, even if that loses data (--force)
      </label>
      {isForced && <Warnings player={player} slot={slot} />}
    </>
  );
}

export const cancelUpdate = (player: Player) =>
  confirmThen(
    player,
    { title: 'Cancel the rolling update?', confirm: 'Cancel it' },
    <p>It finishes its open replacements, and starts no more. The updated nodes keep their new version.</p>,
    () => api.cancelUpdate({ params: { cluster: player.recording.name } }),
  );

export const cancelRedeployment = (player: Player, slot: string, generation: number) =>
  confirmThen(
    player,
    { title: `Cancel the replacement of ${slot}?`, confirm: 'Cancel it' },
    <p>The new machine stops. The slot stays empty until you redeploy it.</p>,
    () =>
      api.cancelRedeployment({
        params: { cluster: player.recording.name, redeployment: `${slot}@${generation}` },
      }),
  );

export const deleteCluster = (cluster: string) =>
  attempt(async () => {
    const disks = await api.listDisks({ query: { cluster } });
    async function confirm({ text }: Values) {
      if (text('name') !== cluster) throw new Error(`Type ${cluster} to confirm.`);
      await api.deleteCluster({
        params: { cluster },
        query: { deleteDisks: `${text('disks') === 'delete'}` },
      });
    }
    show(
      <Dialog title={`Delete the cluster ${cluster}?`} confirm="Delete it" onConfirm={confirm} isHarmful>
        <p>All its nodes stop. Their downloads and the events are deleted. You cannot undo this.</p>
        {disks.length > 0 && (
          <>
            <p>It has the disks of {describeDisks(disks)}. A node of the same name gets a kept disk again.</p>
            <Choice
              label="Its disks"
              name="disks"
              options={{ keep: 'Keep them', delete: 'Delete them with their data' }}
            />
          </>
        )}
        <Field label="Name of the cluster" name="name" />
      </Dialog>,
    );
    return '';
  });

export function createCluster(onCreated: () => void): void {
  async function confirm({ text, number, rate }: Values) {
    const { name } = await api.createCluster({
      body: {
        name: text('name'),
        bootstrap: number('bootstrap'),
        index: number('index'),
        peers: number('peers'),
        uploadBytesPerSecond: rate('upload'),
      },
    });
    onCreated();
    visitCluster({ cluster: name });
  }
  show(
    <Dialog title="New cluster" confirm="Start it" onConfirm={confirm}>
      <p>Each node is a real process, container or machine.</p>
      <Field label="Name" name="name" value="lab" />
      <Field label="Bootstrap nodes" name="bootstrap" value={3} range={[1, 100]} />
      <Field label="Index nodes" name="index" value={1} range={[0, 100]} />
      <Field label="Peers" name="peers" value={7} range={[0, 10_000]} />
      <Field label="Upload limit per node" name="upload" value="2 MB/s" placeholder="no limit" isOptional />
    </Dialog>,
  );
}
