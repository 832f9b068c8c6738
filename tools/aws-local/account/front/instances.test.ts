import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Guest, Guests } from './guests.ts';
import { type Instance, Instances } from './instances.ts';
import type { Records } from './records.ts';
import { CreateVolume, RunInstances } from './requests.ts';
import { Volumes } from './volumes.ts';

const records: Records = {
  securityGroups: async () => [],
  template: async () => ({ ImageId: 'ami-1', InstanceInitiatedShutdownBehavior: 'terminate' }),
  subnet: async (subnetId) => ({
    subnetId,
    vpcId: 'vpc-1',
    zone: 'eu-central-1a',
    cidr: '10.64.16.0/20',
  }),
  containerImage: async () => 'image:tag',
};

const request = (more: object = {}) =>
  RunInstances.parse({
    MinCount: '1',
    MaxCount: '1',
    LaunchTemplate: { LaunchTemplateId: 'lt-1' },
    SubnetId: 'subnet-1',
    ...more,
  });

/** Fake guests. The test decides when each start succeeds or fails. */
class ManualGuests implements Guests {
  readonly starts: { order: Parameters<Guests['start']>[0]; settle: PromiseWithResolvers<Guest> }[] = [];
  readonly ended: string[] = [];

  start(order: Parameters<Guests['start']>[0]): Promise<Guest> {
    const settle = Promise.withResolvers<Guest>();
    this.starts.push({ order, settle });
    return settle.promise;
  }

  /** Completes a start. Returns a function that makes the guest exit. */
  letStart(at: number): () => void {
    const { order, settle } = this.starts[at]!;
    const exit = Promise.withResolvers<void>();
    settle.resolve({
      exited: exit.promise,
      output: async () => `output of ${order.name}`,
      end: async () => {
        this.ended.push(order.name);
        exit.resolve();
      },
    });
    return () => exit.resolve();
  }
}

function world() {
  const guests = new ManualGuests();
  const changes: string[] = [];
  const onChange = ({ state }: Instance) => {
    changes.push(state);
  };
  return { guests, changes, instances: new Instances({ records, guests }, { onChange }) };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

describe('an instance', () => {
  it('goes from pending to running to terminated', async () => {
    const { guests, changes, instances } = world();
    const { instanceId, address } = await instances.run(request());
    expect(guests.starts[0]!.order).toEqual({ name: instanceId, image: 'image:tag', address });
    expect(instances.get(instanceId).state).toBe('pending');
    guests.letStart(0);
    await settled();
    expect(instances.at(address)?.state).toBe('running');
    instances.terminate([instanceId]);
    instances.terminate([instanceId]);
    await settled();
    expect(changes).toEqual(['pending', 'running', 'shutting-down', 'terminated']);
    expect(guests.ended).toEqual([instanceId]);
    expect(await instances.consoleOutput(instanceId)).toBe(`output of ${instanceId}`);
    expect(instances.get(instanceId).reason?.code).toBe('Client.UserInitiatedShutdown');
    expect(instances.at(address)).toBeUndefined();
  });

  it('terminates on exit if its shutdown behaviour is terminate', async () => {
    const { guests, changes, instances } = world();
    const { instanceId } = await instances.run(request());
    const exit = guests.letStart(0);
    await settled();
    exit();
    await settled();
    expect(changes).toEqual(['pending', 'running', 'shutting-down', 'terminated']);
    expect(instances.get(instanceId).reason?.code).toBe('Client.InstanceInitiatedShutdown');
  });

  it('stops on exit if its shutdown behaviour is stop', async () => {
    const { guests, changes, instances } = world();
    const { instanceId } = await instances.run(request({ InstanceInitiatedShutdownBehavior: 'stop' }));
    const exit = guests.letStart(0);
    await settled();
    exit();
    await settled();
    expect(changes).toEqual(['pending', 'running', 'stopping', 'stopped']);
    instances.terminate([instanceId]);
    await settled();
    expect(changes.slice(4)).toEqual(['shutting-down', 'terminated']);
  });

  it('leaves no guest if it is terminated during boot', async () => {
    const { guests, changes, instances } = world();
    const { instanceId } = await instances.run(request());
    instances.terminate([instanceId]);
    await settled();
    expect(changes).toEqual(['pending', 'shutting-down']);
    guests.letStart(0);
    await settled();
    expect(changes).toEqual(['pending', 'shutting-down', 'terminated']);
    expect(guests.ended).toEqual([instanceId]);
  });

  it('is terminated with a reason if its guest fails to start', async () => {
    const { guests, instances } = world();
    const { instanceId } = await instances.run(request());
    guests.starts[0]!.settle.reject(new Error('no such image'));
    await settled();
    expect(instances.get(instanceId)).toMatchObject({
      state: 'terminated',
      reason: { code: 'Server.InternalError', message: 'Server.InternalError: no such image' },
    });
  });

  it('is created once for concurrent calls with the same token', async () => {
    const { guests, instances } = world();
    const [one, other] = await Promise.all([
      instances.run(request({ ClientToken: 'a' })),
      instances.run(request({ ClientToken: 'a' })),
    ]);
    expect(other.instanceId).toBe(one.instanceId);
    expect(guests.starts).toHaveLength(1);
  });

  it('keeps its address until it is terminated', async () => {
    const { guests, instances } = world();
    const wanted = { PrivateIpAddress: '10.64.16.9' };
    const { instanceId } = await instances.run(request(wanted));
    guests.letStart(0);
    await settled();
    await expect(instances.run(request(wanted))).rejects.toMatchObject({ code: 'InvalidIPAddress.InUse' });
    instances.terminate([instanceId]);
    await settled();
    expect((await instances.run(request(wanted))).address).toBe('10.64.16.9');
  });

  it('cannot be terminated by an unknown id', () => {
    const { instances } = world();
    expect(() => instances.terminate(['i-0'])).toThrow("The instance ID 'i-0' does not exist");
  });
});

describe('a zone', () => {
  const zone = 'eu-central-1a';
  const noCapacity = { code: 'InsufficientInstanceCapacity' };

  it('refuses only launches while it is full', async () => {
    const { guests, instances } = world();
    const { instanceId } = await instances.run(request());
    guests.letStart(0);
    instances.limits.fullZones = [zone];
    await expect(instances.run(request())).rejects.toMatchObject(noCapacity);
    instances.terminate([instanceId]);
    await settled();
    expect(instances.get(instanceId).state).toBe('terminated');
  });

  it('confirms the end of no instance while it has failed', async () => {
    const { guests, instances } = world();
    const { instanceId, address } = await instances.run(request());
    await instances.run(request());
    guests.letStart(0);
    const exit = guests.letStart(1);
    await settled();
    await instances.failZone(zone);
    await expect(instances.run(request())).rejects.toMatchObject(noCapacity);
    instances.terminate([instanceId]);
    exit();
    await settled();
    expect(instances.all().map(({ state }) => state)).toEqual(['shutting-down', 'running']);
    expect(instances.at(address)?.instanceId).toBe(instanceId);

    await instances.recoverZone(zone);
    await settled();
    expect(instances.all().map(({ state }) => state)).toEqual(['terminated', 'terminated']);
  });
});

describe('stopping the front proxy', () => {
  it('waits for booting guests and removes them, also in a failed zone', async () => {
    const { guests, instances } = world();
    const { instanceId } = await instances.run(request());
    await instances.failZone('eu-central-1a');
    const stopped = instances.stop();
    await settled();
    guests.letStart(0);
    await stopped;
    expect(guests.ended).toEqual([instanceId]);
  });
});

it('a volume has one user at a time, in its own zone', async () => {
  const { guests, instances } = world();
  const folder = mkdtempSync(join(tmpdir(), 'skep-volumes-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const volumes = new Volumes({ instances }, { folder, region: '', account: '', onError: expect.fail });
  const create = (AvailabilityZone: string) =>
    volumes.create(
      CreateVolume.parse({ ClientToken: AvailabilityZone, AvailabilityZone, Size: 1, VolumeType: 'gp3' }),
    );
  const { volumeId } = create('eu-central-1a');
  const elsewhere = create('eu-central-1b');
  expect(create('eu-central-1a').volumeId).toBe(volumeId);
  const first = (await instances.run(request())).instanceId;
  const second = (await instances.run(request())).instanceId;
  await expect.poll(() => volumes.stateOf(elsewhere), { timeout: 10_000 }).toBe('available');
  expect(() => volumes.attach(volumeId, first)).toThrow("is not 'running'");

  guests.letStart(0);
  guests.letStart(1);
  await settled();
  expect(() => volumes.attach(elsewhere.volumeId, first)).toThrow('not in the same availability zone');
  volumes.attach(volumeId, first);
  expect(() => volumes.attach(volumeId, second)).toThrow('already attached');
  expect(() => volumes.delete(volumeId)).toThrow('currently attached');

  instances.terminate([first]);
  await settled();
  volumes.attach(volumeId, second);
  volumes.delete(elsewhere.volumeId);
  expect(readdirSync(folder)).toEqual([volumeId]);
});
