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
import { basename, join } from 'node:path';

const LINUX = join(import.meta.dirname, '.linux');
/** In the order in which they depend on each other. */
const MODULES = [
  'libcrc32c nfnetlink nf_tables nf_dup_netdev nft_fwd_netdev',
  'llc stp bridge veth ifb sch_htb sch_tbf sch_netem sch_ingress cls_u32 act_mirred',
  'nfnetlink_queue x_tables nft_compat xt_mark xt_NFQUEUE nf_defrag_ipv4 nf_defrag_ipv6 nf_conntrack nft_ct',
].join(' ');
/** BusyBox lacks these programs, or some of the options that Skep gives them. */
const TOOLS =
  'sh timeout env grep mount chrt nice setsid python3 ip tc nft iptables-restore unshare nsenter setpriv';

const shell = (script: string, cwd?: string) =>
  execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });

/** Copies a program into a folder of the guest, and its libraries to their usual places. */
function addProgram(root: string, name: string, folder: string): void {
  const path = shell(`PATH=/usr/sbin:/usr/bin:/sbin:$PATH; command -v ${name}`).trim();
  cpSync(realpathSync(path), join(root, folder, basename(name)));
  addLibraries(root, path);
}

/** Copies the libraries that a file needs. `path` may be a pattern for the shell that matches one file. */
function addLibraries(root: string, path: string): void {
  for (const library of shell(`ldd ${path} 2>&1 || true`).match(/\/\S+/g) ?? [])
    cpSync(realpathSync(library), join(root, library));
}

/** Like `runInGuest`, but the script also has these files of this folder, and `skep`, which runs without root. */
export function runWithSkep(script: string, files: readonly string[]): string {
  const setup = `mkdir -p /bin /tmp
    ln -s /usr/bin/sh /bin/sh
    /tools/busybox --install -s /usr/bin
    echo '127.0.0.1 localhost' >/etc/hosts
    ip link set lo up
    chmod 777 /job /tmp
    cd /job
    export PATH=/usr/bin HOME=/tmp SKEP_OFFLINE=1
    skep() { /usr/bin/setpriv --reuid 1000 --regid 1000 --clear-groups node /skep/skep.mjs "$@" </dev/null; }`;
  return runInGuest(`${setup}\n${script}`, 1_190, (root) => {
    for (const name of [process.execPath, ...TOOLS.split(' ')]) addProgram(root, name, 'usr/bin');
    addLibraries(root, '/usr/lib/python3.*/lib-dynload/_ctypes.*');
    shell(
      `tar -ch --exclude 'config-3*' --exclude test etc/protocols usr/lib/*/xtables usr/lib/python3.* | tar -xC ${root}`,
      '/',
    );
    const dist = join(import.meta.dirname, '../../cli/dist');
    const build = JSON.parse(readFileSync(join(dist, 'bundle.json'), 'utf8'));
    cpSync(join(dist, build.folder), join(root, 'skep'), { recursive: true });
    shell('chmod -R a+rX .', root);
    for (const file of files) cpSync(join(import.meta.dirname, file), join(root, 'job', file));
  });
}

/** Returns the script's output. Throws if a command fails. The script has BusyBox, `ip`, `tc` and `nft`. */
export function runInGuest(script: string, limitS = 590, addFiles?: (root: string) => void): string {
  if (!existsSync(LINUX)) throw new Error('The guest’s kernel is missing. Run test/kernel/install-kernel.');
  const folder = mkdtempSync(join(tmpdir(), 'skep-guest-'));
  const root = join(folder, 'root');
  const find = (pattern: string) => globSync(join(LINUX, pattern))[0]!;
  const copy = (from: string, to: string) => cpSync(realpathSync(from), join(root, to));
  try {
    for (const tool of ['busybox', 'ip', 'tc', 'nft']) addProgram(root, tool, 'tools');
    addFiles?.(root);
    for (const name of MODULES.split(' ')) copy(find(`lib/modules/**/${name}.ko`), `${name}.ko`);
    writeFileSync(join(root, 'script'), script);
    writeFileSync(
      join(root, 'init'),
      `#!/tools/busybox sh
      /tools/busybox mkdir -p /proc /sys /dev /run
      /tools/busybox mount -t proc proc /proc
      mount -t sysfs sysfs /sys
      mount -t devtmpfs dev /dev
      for name in ${MODULES}; do insmod /$name.ko; done
      sh -e /script 2>&1 && echo finished
      reboot -f`,
      { mode: 0o755 },
    );
    shell('find . | busybox cpio -o -H newc >../initrd', root);
    // The kernel's options only save time. With random addresses, QEMU would translate each program on every start.
    shell(
      `exec timeout ${limitS} qemu-system-x86_64 -nodefaults -display none -no-reboot -m 2048 \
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
