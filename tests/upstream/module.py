"""What the tests of `system-kmod-testsuite` need: a kernel with the openvswitch module, and proof that it was used."""

import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
MODULES = ("nf_conntrack_netlink", "nfnetlink_cttimeout", "nf_nat_ftp", "nf_nat_tftp")
"""The modules that the tests would load. The kernel loads the drivers of devices by itself."""
ANNOUNCE_FEATURES = """\
echo 'VLAN header stack length probed as 2' >>"$OVS_LOGDIR/ovs-vswitchd.log"
echo 'Datapath supports ct_clear action' >>"$OVS_LOGDIR/ovs-vswitchd.log"
"""
"""For the switch's wrapper. Some tests skip themselves unless the log has upstream's words for these features."""
CHOICE = b"datapath provider: "
SLOWDOWN = 20
"""A generous factor by which this machine's clock runs faster than a busy guest's."""


@cache
def load():
    """Load the kernel's modules, and return whether it has openvswitch."""
    if os.geteuid() or not shutil.which("modprobe") or subprocess.run(["modprobe", "-q", "openvswitch"]).returncode:
        return False
    subprocess.run(["modprobe", "-qa", *MODULES])
    return True


def lack(kernel):
    """The reason why the tests can run neither here nor under Debian's `kernel`, or the empty string."""
    if load():
        return ""
    if not kernel:
        return "the openvswitch module cannot be loaded; --kernel=6.12 runs them in QEMU"
    return "" if shutil.which("qemu-system-x86_64") else "QEMU is missing, which `make system-kernels` installs"


def disable_modprobe(scratch):
    """Each test would end by unloading modules, which reaches beyond its namespaces."""
    (scratch / "bin/modprobe").symlink_to(shutil.which("true"))


def was_used(scratch):
    """Whether the test's switches chose the module, and nothing else. Many tests would pass on eBPF too."""
    logs = (log.read_bytes() for log in scratch.glob("*.dir/[0-9]*/**/ovs-vswitchd.log"))
    choices = [rest for log in logs for rest in log.split(CHOICE)[1:]]
    return bool(choices) and all(choice.startswith(b"Linux's openvswitch module") for choice in choices)


def run_in_guest(cases, options, commit):
    """Start the runner for these tests under Debian's kernel, so that their time limits follow the guest's clock."""
    options.results.mkdir(parents=True, exist_ok=True)
    trees = {name: tree for name, tree in (("ovs", options.ovs), ("ovn", options.ovn)) if tree}
    folders = {Path(sys.base_prefix), Path(sys.prefix), CHECKOUT, options.programs.parent, *trees.values()}
    outermost = [folder for folder in sorted(folders) if folders.isdisjoint(folder.parents)]
    seconds = int((len(cases) + 1) * options.limit * SLOWDOWN)
    guest = [CHECKOUT / "tests/kernels/guest.sh", "-c", f"-t{seconds}", f"-w{options.results}"]
    guest += [f"-r{folder}" for folder in outermost]

    settings = trees | {name: getattr(options, name) for name in ("results", "programs", "limit", "patience")}
    runner = [sys.executable, "-m", "tests.upstream", f"--guest-of={commit}"]
    runner += [f"--{name}={value}" for name, value in settings.items()]
    for file in dict.fromkeys(case.file for case in cases):
        runner.append(f"{file.name}:" + ",".join(str(case.number) for case in cases if case.file == file))
    if subprocess.run([*guest, options.kernel, *runner], cwd=CHECKOUT).returncode:
        sys.exit("the guest has failed; the same command resumes the run")
