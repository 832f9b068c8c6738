/** Runs the launcher compliance suite on SimLauncher, with real agents in virtual time. */
import { describeLauncher, type LauncherWorld } from '@skep/control-api/launcher-compliance';
import { SimWorld } from '../host/index.ts';
import { Fleet } from './fleet.ts';
import { createSimLauncher } from './launcher.ts';

describeLauncher('SimLauncher', () => makeWorld(false));
describeLauncher('SimLauncher with an address for each machine', () => makeWorld(true));

async function makeWorld(ownAddresses: boolean): Promise<LauncherWorld> {
  const world = new SimWorld({ seed: 'launcher' });
  const fleet = new Fleet({ world, seed: 'launcher' }, { ownAddresses });
  const ignoresStop = new Set<string>();
  fleet.onChange(({ ref, host }, change) => {
    if (change === 'booted' && ignoresStop.has(ref.token)) host!.pause();
  });
  const owner = world.createHost({ address: '10.0.0.1' });
  const { clock, compute } = owner;
  return {
    launcher: createSimLauncher({ fleet, host: owner }),
    compute,
    restart: () => createSimLauncher({ fleet, host: owner }),
    behaving: (request, behaviour) => {
      if (behaviour === 'ignores-stop') ignoresStop.add(request.machine.token);
      // There is no control API in this test, so the agent exits after `orphanMs`.
      const config = { ...request.config, orphanMs: behaviour === 'exits' ? 1_000 : 86_400_000 };
      return { ...request, config };
    },
    isRunning: ({ token }) => {
      const machine = fleet.of(token);
      return machine !== undefined && machine !== 'called-off' && machine.host?.state === 'running';
    },
    until: async (condition) => {
      while (!(await condition())) await new Promise<void>((resolve) => clock.setTimer(10, resolve));
    },
    run: (body) => world.complete(body()),
    close: async () => owner.crash(),
  };
}
