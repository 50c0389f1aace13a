"""A whole network in one process, in simulated time, without root.

The daemons are those of real hosts (`pyovn.daemons`), and the commands are those of `pyovn.cli`. Only their environment
is simulated:

- `world.py`: the simulated clock and scheduler; time jumps to the next event. The same seed gives the same run.
- `daemons/`: processes and their streams. `disk.py` has their files, and loses unsynced data in a power cut.
- `underlay.py`: the network between hosts, with the faults of `link.py`.
- `guest/`: the network stack of a VM.
- `unix/`: the hosts' shell and Unix tools. `ovn_tools/` adds the commands of OVN and Open vSwitch.

A `LabSite` (`site.py`) is a set of hosts that run command lines. `cloud.py` builds switches, routers and VMs with
command lines only, and `compute.py` stops and migrates VMs. So topology files, the `pyovn lab` prompt and tutorials
(`page/`) also work on real daemons in namespaces (`real/`). Switches and ports are read from the northbound database,
so `saved/` and `cloud_copy/` can start a lab from databases. Read `network.py`, then `node.py`.
"""

from pyovn.core.mistake import Failed, Mistake
from pyovn.lab.lab_file import load, save
from pyovn.lab.network import Network
from pyovn.lab.vm import Vm

__all__ = ["Failed", "Mistake", "Network", "Vm", "load", "save"]
