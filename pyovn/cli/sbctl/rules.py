"""Finds the OpenFlow flows of a southbound row for `lflow-list --ovs`: their cookie is the beginning of the
row's uuid.
"""

from __future__ import annotations

from pyovn.cli.client import Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.client import Switch
    from pyovn.cli.ctl.rows import Row, Rows


class Rules:
    """Formats the OpenFlow flows of southbound rows. Without a connection to the OpenFlow switch, the
    output is empty.
    """

    def __init__(self, sb: Rows, switch: Switch | None = None, *, stats: bool = False) -> None:
        self.sb = sb
        self.switch = switch
        self.stats = stats

    def of(self, row: Row) -> str:
        """The OpenFlow flows of a row, as lines."""
        if self.switch is None:
            return ""
        from pyovn.openflow.messages.flow_stats import format_flow_stats, format_rule

        form = format_flow_stats if self.stats else format_rule
        try:
            return "".join(f"    {form(flow)}\n" for flow in self.switch.flows(int(row.uuid[:8], 16)))
        except Unreachable as error:
            self.sb.warnings.append(("sbctl", f"{error.remote}: {error}"))
            self.switch = None
            return ""


def rules_of(sb: Rows, ovs: str | bool, stats: bool) -> Rules:
    """The `Rules` formatter for --ovs and --stats. Logs a warning if the OpenFlow switch cannot be reached."""
    if ovs is False or sb.open_switch is None:
        return Rules(sb)
    remote = ovs if isinstance(ovs, str) else f"unix:{sb.env.get('OVS_RUNDIR') or '/var/run/openvswitch'}/br-int.mgmt"
    try:
        return Rules(sb, sb.open_switch(remote, sb.tls), stats=stats)
    except Unreachable as error:
        sb.warnings.append(("sbctl", f"{remote}: connection failed ({error})"))
        return Rules(sb)
