/** Detects the file name rules of a file system. */
import { dirname } from 'node:path';
import type { NameRules } from '../../host.ts';
import { hostErrorFrom } from '../errors.ts';
import * as fs from './fs.ts';

/** Rules by Linux `statfs` type. All other types use the `linux` rules. */
const rules: ReadonlyMap<number, NameRules> = new Map([
  [0x4d44, 'windows'], // FAT
  [0x2011bab0, 'windows'], // exFAT
  [0x5346544e, 'windows'], // NTFS, the older driver
  [0x7366746e, 'windows'], // NTFS, the newer driver
  [0x517b, 'windows'], // SMB
  [0xfe534d42, 'windows'], // SMB 2
  [0xff534d42, 'windows'], // CIFS
  [0x482b, 'macos'], // HFS+
]);

/** Uses the nearest existing parent if `directory` is missing. */
export async function nameRules(directory: string): Promise<NameRules> {
  if (process.platform === 'win32') return 'windows';
  if (process.platform === 'darwin') return 'macos';
  try {
    const { type } = await fs.statfs(directory);
    return rules.get(type >>> 0) ?? 'linux';
  } catch (error) {
    const isMissing = hostErrorFrom(error, '').code === 'not-found';
    if (!isMissing || dirname(directory) === directory) throw error;
    return nameRules(dirname(directory));
  }
}
