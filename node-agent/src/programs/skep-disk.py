"""Usage: skep-disk.py (mount | sync | cut | unmount) MOUNT_POINT

Keeps a program's data on ext4 in a loop device. `cut` shuts the file system down without a flush, as xfstests does, and
mounts it again. It prints `empty` if the program had no data. This is written in Python, because Node has no ioctl.

The machine has a private mount namespace. So no other namespace inherits the mount and keeps a dead file system
alive, and the kernel removes the mount and the loop device when the machine's last process ends.
"""
import contextlib, fcntl, glob, os, signal, struct, subprocess, sys, time  # noqa: I001

# The image is a sparse file, so it takes only the space that the program uses.
SIZE_BYTES = 16 << 30
# EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH, from linux/ext4.h.
SHUTDOWN, NO_FLUSH = 0x8004587d, 2
UNMOUNT_SECONDS = 10

operation, folder = sys.argv[1:]
# The kernel lists mounts and open files by their real paths.
folder = os.path.realpath(folder)
image, data = f'{folder}.img', f'{folder}/program'

def run(*command):
    done = subprocess.run(command, text=True, capture_output=True, check=False)
    if done.returncode:
        raise OSError(done.stderr.strip())

def mount():
    if not os.path.exists(image):
        with open(f'{image}.new', 'wb') as file:
            file.truncate(SIZE_BYTES)
        run('mkfs.ext4', '-qF', '-E', 'lazy_itable_init,lazy_journal_init', f'{image}.new')
        os.rename(f'{image}.new', image)
    os.makedirs(folder, exist_ok=True)
    run('mount', '-o', 'loop,noinit_itable', image, folder)
    os.makedirs(data, exist_ok=True)

def sync():
    run('sync', '--file-system', folder)

# A script or a shell of `skep exec` may still use the disk. On a real machine, these would end too.
def kill_users():
    for link in glob.glob('/proc/[0-9]*/cwd') + glob.glob('/proc/[0-9]*/exe') + glob.glob('/proc/[0-9]*/fd/*'):
        with contextlib.suppress(OSError):
            if (os.readlink(link) + '/').startswith(folder + '/'):
                os.kill(int(link.split('/')[2]), signal.SIGKILL)

def unmount():
    deadline = time.monotonic() + UNMOUNT_SECONDS
    while is_mounted():
        try:
            run('umount', folder)
        except OSError:
            if time.monotonic() > deadline:
                raise
            kill_users()
            time.sleep(0.02)

# os.path.ismount would ask the file system, which fails after its shutdown.
def is_mounted():
    with open('/proc/self/mounts') as mounts:
        paths = [line.split()[1].replace('\\040', ' ') for line in mounts]
    return folder in paths

def cut():
    if not os.path.isdir(data) or not os.listdir(data):
        print('empty')
    handle = os.open(folder, os.O_RDONLY)
    fcntl.ioctl(handle, SHUTDOWN, struct.pack('I', NO_FLUSH))
    os.close(handle)
    unmount()
    mount()

try:
    {'mount': mount, 'sync': sync, 'cut': cut, 'unmount': unmount}[operation]()
except OSError as error:
    sys.exit(str(error))
