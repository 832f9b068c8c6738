/** Runs a shell script in Debian's kernel, which has netem. Time in QEMU follows the instructions, not the host's load. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const LINUX = join(import.meta.dirname, '.linux');
/** In the order in which they depend on each other. */
const MODULES =
  'libcrc32c nfnetlink nf_tables nft_numgen veth ifb sch_htb sch_tbf sch_netem sch_ingress cls_u32 act_mirred';

const shell = (script: string, cwd?: string) =>
  execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });

/** Returns the script's output. Throws if a command fails. The script has BusyBox, `ip`, `tc` and `nft`. */
export function runInGuest(script: string): string {
  if (!existsSync(LINUX)) throw new Error('The guest’s kernel is missing. Run test/kernel/install-kernel.');
  const folder = mkdtempSync(join(tmpdir(), 'skep-guest-'));
  const root = join(folder, 'root');
  const find = (pattern: string) => globSync(join(LINUX, pattern))[0]!;
  const copy = (from: string, to: string) => cpSync(realpathSync(from), join(root, to));
  try {
    for (const tool of ['busybox', 'ip', 'tc', 'nft']) {
      const path = shell(`PATH=$PATH:/usr/sbin:/sbin; command -v ${tool}`).trim();
      copy(path, `tools/${tool}`);
      for (const library of shell(`ldd ${path} 2>&1 || true`).match(/\/\S+/g) ?? []) copy(library, library);
    }
    for (const name of MODULES.split(' ')) copy(find(`lib/modules/**/${name}.ko`), `${name}.ko`);
    writeFileSync(join(root, 'script'), script);
    writeFileSync(
      join(root, 'init'),
      `#!/tools/busybox sh
      /tools/busybox mkdir -p /proc /sys /dev /run
      /tools/busybox mount -t proc proc /proc
      mount -t devtmpfs dev /dev
      for name in ${MODULES}; do insmod /$name.ko; done
      sh -e /script 2>&1 && echo finished
      reboot -f`,
      { mode: 0o755 },
    );
    shell('find . | busybox cpio -o -H newc >../initrd', root);
    // The kernel's options only save time. With random addresses, QEMU would translate each program on every start.
    shell(
      `exec timeout 590 qemu-system-x86_64 -nodefaults -display none -no-reboot -m 256 \
      -icount shift=0,sleep=off -rtc base=2026-01-01,clock=vm -seed 1 \
      -serial file:output -kernel ${find('boot/vmlinuz-*')} -initrd initrd \
      -append 'console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests nokaslr norandmaps no_timer_check tsc_early_khz=1000000 lpj=4000000'`,
      folder,
    );
    const output = readFileSync(join(folder, 'output'), 'utf8').replaceAll('\r', '');
    if (!output.includes('\nfinished\n'))
      throw new Error(`The script failed in the guest:\n${output.slice(-2_000)}`);
    return output;
  } finally {
    rmSync(folder, { recursive: true });
  }
}
