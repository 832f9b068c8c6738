/** Starts MiniStack, an AWS emulator that can run Lambda functions. */
import { EMULATOR_REGION, type Emulator, startEmulator } from './emulator.ts';
import { forwardFromGateway } from './gateway.ts';

const COMMAND = 'ministack';

export interface MiniStackOptions {
  /** This computer's address in a VPC. The containers of that VPC can then reach MiniStack there. */
  readonly gateway?: string;
  /** Extra environment variables for MiniStack. Its Lambda functions inherit them. */
  readonly environment?: Readonly<Record<string, string>>;
}

export async function startMiniStack(options: MiniStackOptions = {}): Promise<Emulator> {
  const program = {
    command: COMMAND,
    arguments: () => [],
    environment: (host: string, port: number) => ({
      BIND_HOST: host,
      GATEWAY_PORT: String(port),
      MINISTACK_HOST: '127.0.0.1',
      MINISTACK_REGION: EMULATOR_REGION,
      LOG_LEVEL: 'WARNING',
      // These two servers ignore BIND_HOST, and would listen on all addresses.
      SFTP_ENABLED: '0',
      IOT_MTLS_ENABLED: '0',
    }),
    healthPath: '/_ministack/health',
  };
  const emulator = await startEmulator(program, options.environment);
  if (options.gateway === undefined) return emulator;
  try {
    const stopForwarding = await forwardFromGateway(options.gateway, emulator.port);
    return {
      ...emulator,
      async stop() {
        stopForwarding();
        await emulator.stop();
      },
    };
  } catch (error) {
    await emulator.stop();
    throw error;
  }
}
