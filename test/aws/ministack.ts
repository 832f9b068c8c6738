/** Starts MiniStack, an AWS emulator that can run Lambda functions. */
import { EMULATOR_REGION, type Emulator, startEmulator } from './emulator.ts';

const COMMAND = 'ministack';

export interface MiniStackOptions {
  /** 0.0.0.0 lets containers reach it. @default 127.0.0.1 */
  readonly listenHost?: string;
  /** Extra environment variables for MiniStack. Its Lambda functions inherit them. */
  readonly environment?: Readonly<Record<string, string>>;
}

export function startMiniStack(options: MiniStackOptions = {}): Promise<Emulator> {
  const program = {
    command: COMMAND,
    arguments: () => [],
    environment: (host: string, port: number) => ({
      BIND_HOST: host,
      GATEWAY_PORT: String(port),
      MINISTACK_HOST: '127.0.0.1',
      MINISTACK_REGION: EMULATOR_REGION,
      LOG_LEVEL: 'WARNING',
    }),
    healthPath: '/_ministack/health',
  };
  return startEmulator(program, options.listenHost, options.environment);
}
