"""The rare cases that pyovn-replace(1) and pyovn-restore(1) describe, and the manual's pages leave out."""

from __future__ import annotations

from pyovn.catalogue.releases import TESTED
from pyovn.manual.page import Entry, Heading, Paragraph, Part

_RARE_CASES = (
    Heading("RARE CASES"),
    Entry(
        "Finding the daemons and databases",
        "Daemons are found by their pid files. Databases are found at their default paths, on their servers' command "
        "lines, and in `/etc/default` or `/etc/sysconfig`. The command stops if `OVS_RUNDIR` or `OVN_RUNDIR` names "
        "another directory than that of the running daemons, as after reading a lab's `env` file.",
    ),
    Entry(
        "Files that another user can change",
        "The check covers the bundle, or else pyovn's Python with its packages, and the kept originals. It includes "
        "the directories above them and the targets of links. Write access for any group blocks the step. A sticky "
        "directory such as `/tmp` may lie above the files, but not among them. `--check` also reports this for a "
        "program that is already replaced.",
    ),
    Entry(
        "Upstream's userspace datapath",
        "pyovn's switch keeps that datapath's TAP devices as its internal ports, along with their addresses. Their "
        "traffic takes the slow path, and so stops during each later restart. That includes all tunnels whose local "
        "address is on such a device. To avoid this, delete the bridge or port from a console, and add it again with "
        "its addresses. It is then a veth device, which eBPF serves.",
    ),
    Entry(
        "Hosts that have gone back to 23.03 or earlier",
        "Those releases keep pyovn's keys in their Chassis rows. After pyovn 26.3.11 or earlier, such a host still "
        "counts as new. To correct that, run `ovn-sbctl remove Chassis NAME other_config is-pyovn ovn-evpn-local-ip`.",
    ),
    Entry(
        "Open vSwitch 3.3 with `other_config:sw-desc`",
        "That setting of the integration bridge hides the version, so `ovn-controller` treats the switch as older.",
    ),
)
_CLUSTERS = (
    Heading("CLUSTERS"),
    Paragraph(
        "A cluster returns to the older release through a standalone file. The first member is the one without "
        "`--db-nb-cluster-remote-addr`."
    ),
    Entry("Step 1", "Stop `ovn-northd` and both servers on all members, and move their database files away."),
    Entry(
        "Step 2",
        "Put standalone files into place on the first member. To return to the backups, use the files that end in "
        "`.before-pyovn`. To keep the changes, use the output of `ovsdb-client backup` from just before step 1, and "
        "run `pyovn restore --keep-changes ovn-northd` there.",
    ),
    Entry(
        "Step 3",
        "On each member, beginning with the first, run `pyovn restore --force ovn-northd` and start the services. "
        "`ovn-ctl` forms a new cluster.",
    ),
    Entry(
        "Step 4",
        "Restart every client, including the relays and each `ovn-controller`, because they refuse a cluster with "
        "older data.",
    ),
)
_TESTED = tuple(Entry(f"{each.part}, with {each.peer}", f"{each.releases}.") for each in TESTED)

REPLACE: tuple[Part, ...] = (Heading("TESTED RELEASES"), *_TESTED, *_RARE_CASES)
RESTORE: tuple[Part, ...] = _CLUSTERS
