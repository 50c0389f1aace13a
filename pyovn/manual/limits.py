"""Generates pyovn-limits(7). The manual's pages of the diagnostic commands have their main limits."""

from __future__ import annotations

from pyovn.manual import features
from pyovn.manual.page import Entry, Heading, Page, Paragraph

_PARTS = (
    Heading("PYOVN WHY, CHECK AND PREVIEW"),
    Entry(
        "The hosts' pipeline",
        "It needs bound ports. It runs at most 12 times for a table or a `must` line, and never for a `never` line or "
        "a preview's comparison.",
    ),
    Entry("Previews", "They count unknown as blocked, and follow connections to only the two addresses of `internet`."),
    Entry("The fix below a table", "It is only for the table's example packet, and is not tested."),
    Entry("The test of a cloud's NAT fix", "It uses one sample address from each public prefix that an ACL names."),
    Entry("Forged packets", "The line `opens` leaves out those that a localport could send."),
    Entry("Faults of this host", "Tables and `pyovn check` read only the databases, even on a host of the path."),
    Heading("DATABASES, FILES AND ARCHIVES"),
    Entry(
        "Memory",
        "A gzipped database is refused if it has more than 2 GiB when unpacked. A smaller one is read into memory, "
        "where a crafted file can take many times its unpacked size. For a file that you do not trust, set a limit "
        "with `ulimit -v`. A file that needs more is then refused.",
    ),
    Entry(
        "Not compared",
        "Most `options` and `other_config`, DHCP, DNS, QoS, templates, and the other columns of NAT rules. Rows that "
        "`ovn-northd` may rightly skip, such as a route with BFD, unless they have flows. Ports that only the "
        "northbound database has, in a group such as `any`. `problems` and `check --watch` do not compare running "
        "servers. A preview needs no comparison, because it compiles the northbound rows.",
    ),
    Heading("PYOVN WHY --PROBE"),
    Paragraph("See pyovn-probes(7)."),
    Heading("PYOVN DOCTOR"),
    Entry(
        "OpenFlow flows",
        "With pyovn's `ovn-controller`, missing and modified flows are faults, and added ones get a note. Groups are "
        "not compared.",
    ),
    Entry(
        "Settings",
        "It reads them from `external_ids`, and ignores `system-id-override` files and settings for one chassis name.",
    ),
    Entry("Clusters", "Only the leader notices a member that hangs or has lost power."),
    Entry(
        "--probe",
        "It probes the tunnels and path MTUs of at most 16 peers, the next hops of 8 gateway ports, and 8 gateways "
        "that DHCP names. A tunnel is probed only if it is not flow-based, if a local VM has a distributed router, and "
        "if the other host is in the same availability zone and has a port of that router or of its switches.",
    ),
    Heading("PYOVN OBSERVE"),
    Paragraph(
        "Samples are limited, so that one flood does not hide other senders' drops. Filters apply after these limits."
    ),
)


def page() -> Page:
    """pyovn-limits(7)."""
    return Page(
        "pyovn-limits", 7, "the rarer limits of the tools, the lab and the gateways", (*_PARTS, *features.LIMITS)
    )
