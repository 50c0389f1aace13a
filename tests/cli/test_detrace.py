"""ovn-detrace annotates cookies with their logical flows, ports and northbound rows."""

from io import StringIO

from pyovn.cli.client import Unreachable
from pyovn.cli.detrace import run

SWITCH, FLOW, ACL, PORT = (f"{number:08x}-0000-4000-8000-000000000000" for number in (1, 0x2A, 3, 4))
EMPTY = ["set", []]
ROWS = {
    "Datapath_Binding": [{"_uuid": ["uuid", SWITCH], "external_ids": ["map", [["name", "sw0"]]]}],
    "Logical_Flow": [
        {
            "_uuid": ["uuid", FLOW],
            "logical_datapath": ["uuid", SWITCH],
            "logical_dp_group": EMPTY,
            "pipeline": "ingress",
            "table_id": 8,
            "priority": 2001,
            "match": "ip4",
            "actions": "next;",
            "external_ids": ["map", [["stage-name", "ls_in_acl_eval"], ["stage-hint", "00000003"]]],
        }
    ],
    "Port_Binding": [
        {
            "_uuid": ["uuid", PORT],
            "logical_port": "vm1",
            "tunnel_key": 7,
            "datapath": ["uuid", SWITCH],
            "chassis": EMPTY,
        },
    ],
    "ACL": [
        {
            "_uuid": ["uuid", ACL],
            "direction": "to-lport",
            "priority": 1001,
            "match": "ip4",
            "action": "drop",
            "log": True,
        }
    ],
}


class Server:
    """A fake `Client` that answers `select` of whole tables from `ROWS`."""

    def __init__(self, target):
        if target.remotes == "unix:gone":
            raise Unreachable(target.remotes, "connection refused")

    def call(self, method, params):
        return [{"rows": ROWS.get(params[1]["table"], [])}]


TRACE = """\
 8. reg14=0x1, priority 2001, cookie 0x2a
    resubmit(,9)
65. reg15=0x7, priority 100, cookie 0x4
    output:1
"""


def test_detrace_follows_each_flow_with_the_database_rows_that_its_cookie_identifies():
    out = StringIO()
    err = StringIO()
    assert run([], {}, TRACE.splitlines(keepends=True), out=out, err=err, connect=Server) == 0
    assert (
        out.getvalue()
        == f"""\
 8. reg14=0x1, priority 2001, cookie 0x2a
    resubmit(,9)
  * Logical datapaths:
  *     "sw0" ({SWITCH}) [ingress]
  * Logical flow: table=8 (ls_in_acl_eval), priority=2001, match=(ip4), actions=(next;)
   * ACL: to-lport, priority=1001, match=(ip4), drop (log)
65. reg15=0x7, priority 100, cookie 0x4
    output:1
  * Logical datapath: "sw0" ({SWITCH})
  * Port Binding: logical_port "vm1", tunnel_key 7
"""
    )


def test_unreachable_database_is_reported_and_the_others_are_used():
    out = StringIO()
    err = StringIO()
    assert run(["--ovnnb=unix:gone"], {}, TRACE.splitlines(keepends=True), out=out, err=err, connect=Server) == 0
    assert "unix:gone: connection refused" in err.getvalue()
    assert "Logical flow" in out.getvalue()
    assert "ACL" not in out.getvalue()
