"""A Debian 12 machine that runs systemd, in its own namespaces and cgroup.

Its network is not connected to the outside.
"""

import os
import re
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from tests.clients.roots import APT, ENTER, ENV
from tests.docs import pages
from tests.integration.needs import missing
from tests.leftovers import children
from tests.waiting import PATIENCE_S, eventually

NAMESPACES = ("--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup")
HARMLESS = ("setpriv", "--bounding-set=-sys_module,-sys_time,-sys_rawio")
"""A command prefix that drops the capabilities whose effects no namespace confines: kernel modules, the clock and raw
I/O.
"""
WITH_THIS_PROCESS = ("--pdeathsig=KILL", "unshare", *NAMESPACES, "--kill-child")
"""The arguments, after `HARMLESS`, that create the machine's namespaces and end them if the test process is killed."""
INIT = """
echo $0 >/etc/hostname; echo 127.0.0.1 localhost $0 >/etc/hosts; : >/etc/resolv.conf
mount -t cgroup2 cgroup2 /sys/fs/cgroup
exec env container=pyovn /lib/systemd/systemd
"""
MAX_S = 5 * PATIENCE_S

BUSYBOX = """
mkdir -p rootfs/bin rootfs/sbin rootfs/etc rootfs/proc rootfs/sys rootfs/dev rootfs/www rootfs/var
ln -s ../www rootfs/var/www
cp /bin/busybox rootfs/bin
for name in $(busybox --list); do [ -e rootfs/bin/$name ] || ln -s busybox rootfs/bin/$name; done
ln -s ../bin/busybox rootfs/sbin/init
echo hello >rootfs/www/index.html
"""
"""A script that creates a container's root file system in `rootfs`."""


def own_cgroup():
    """The directory of this process's cgroup (v2); None if that hierarchy is not mounted."""
    mount = re.search(r"^\S+ (\S+) cgroup2 rw", Path("/proc/mounts").read_text(), re.M)
    own = re.search(r"^0::/(.*)", Path("/proc/self/cgroup").read_text(), re.M)
    return mount and own and Path(mount[1], own[1])


def unfit(folder):
    """The reason why test machines cannot run on this host with their files in `folder`, or None if they can."""
    if reason := missing("unshare", "nsenter", "setpriv", "debootstrap", "dh"):
        return reason
    if "VERSION_CODENAME=bookworm" not in Path("/etc/os-release").read_text():
        return "needs Debian 12, to build the package for it"
    if not own_cgroup() or not os.access(own_cgroup(), os.W_OK):
        return "needs the right to make cgroups"
    overlay = "mkdir l u w; mount -t overlay -o lowerdir=l,upperdir=u,workdir=w overlay l; mount -t proc proc l"
    if subprocess.run(
        ["unshare", *NAMESPACES, "--fork", "sh", "-ec", overlay], cwd=folder, capture_output=True
    ).returncode:
        return "needs the right to make namespaces, and overlayfs"
    return None


def blocks(heading, language="sh"):
    """The code blocks in a section of docs/guides/clients.md."""
    return pages.blocks("docs/guides/clients.md", heading, language=language)


class Machine:
    """A machine on an overlay file system.

    `lower` is its root from `roots.root`; its changes are written to `folder`.
    """

    def __init__(self, lower, folder, package, name="host1"):
        self._lower = lower
        self._folder = folder
        self._package = package
        self.name = name
        self._cgroup = own_cgroup() / f"pyovn-client-{os.getpid()}-{name}"
        self._unshare = self._init = None

    def _within(self, cgroup, *command):
        """Wrap a command so that it runs in `cgroup`, with the `HARMLESS` capabilities."""
        return ["sh", "-ec", 'mkdir -p "$0"; echo $$ >"$0/cgroup.procs"; exec "$@"', cgroup, *HARMLESS, *command]

    def boot(self):
        """Boot the machine, and wait until systemd has started all units."""
        command = (*WITH_THIS_PROCESS, "sh", ENTER, self._lower, self._folder, "sh", "-ec", INIT, self.name)
        self._unshare = subprocess.Popen(
            self._within(self._cgroup, *command), env=ENV, stdin=subprocess.DEVNULL, start_new_session=True
        )
        eventually(lambda: self._unshare.poll() is not None or list(self._cgroup.glob("init.scope")))
        assert self._unshare.poll() is None, "systemd has not started"
        (self._init,) = children(self._unshare.pid)
        self.until("systemctl is-system-running | grep -E 'running|degraded'")

    def reboot(self):
        """Shut down cleanly, and boot again with the same files but no network devices."""
        self.run("systemctl --no-block poweroff")
        self._unshare.wait(MAX_S)
        self.cut_power()
        self.boot()

    @property
    def pid(self):
        """The process id of the machine's systemd, which identifies its namespaces."""
        return self._init

    def cut_power(self):
        """Kill all of the machine's processes at once. Unlike a real power cut, this loses no written data."""
        if self._unshare:
            self._unshare.kill()
            self._unshare.wait()
        if self._cgroup.exists():
            eventually(lambda: "populated 0" in (self._cgroup / "cgroup.events").read_text())
            for folder, _, _ in os.walk(self._cgroup, topdown=False):
                os.rmdir(folder)

    def close(self):
        """End all of the machine's processes, and delete its files."""
        self.cut_power()
        shutil.rmtree(self._folder)

    def run(self, script, seconds=MAX_S):
        """Run a bash script in the machine's /root; it stops at the first failing command."""
        enter = ("nsenter", f"--target={self._init}", *NAMESPACES, "bash", "-ec", f"cd; {script}")
        words = self._within(self._cgroup / "tests", *enter)
        return subprocess.run(words, env=ENV, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=seconds)

    def sh(self, script, seconds=MAX_S):
        """Run a script that must succeed; returns its output."""
        done = self.run(script, seconds)
        assert done.returncode == 0, f"{script}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}\n{self._logs()}"
        return done.stdout

    def until(self, script):
        """Repeat a script until it succeeds; returns its output."""
        with suppress(AssertionError):
            return eventually(
                lambda: (done := self.run(f"{script} || {{ sleep 0.5; false; }}")).returncode == 0 and done
            ).stdout
        return self.sh(script)

    def _logs(self):
        return self.run(
            "journalctl -n 40 --no-pager | cut -c -300; grep -hE '\\|(WARN|ERR|EMER)' /var/log/o*/*.log | tail -n 20"
        ).stdout

    def path(self, file):
        """The path through which the test process can access one of the machine's files."""
        return Path(f"/proc/{self._init}/root{file}")

    def write(self, file, text):
        self.path(file).write_text(text)

    def copy_package(self):
        """Copy pyovn's Debian package to /root."""
        shutil.copy(self._package, self.path("/root"))

    def install(self):
        """Install pyovn's Debian package as the README describes."""
        self.copy_package()
        self.sh(f"{APT} ./pyovn_*.deb")

    def follow(self, heading):
        """Run the commands in a section of docs/guides/clients.md; returns their output."""
        return "".join(self.sh(block) for block in blocks(heading))

    def join(self):
        """Install the package, and make this a central node and a host."""
        self.install()
        self.follow("A host")
