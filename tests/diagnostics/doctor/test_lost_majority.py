"""A server without a majority names the members that it misses."""

from types import SimpleNamespace

from pyovn.diagnostics.tools.doctor.redundancy import clusters
from pyovn.ovsdb.client.cluster_status import parse_cluster_status

STATUS = """\
Cluster ID: c1c1 (c1c1c1c1)
Address: tcp:192.0.2.1:6643
Status: disconnected from the cluster (election timeout)
Leader: unknown
Election timer: 1000
Connections: <-dddd
Servers:
    aaaa (aaaa at tcp:192.0.2.1:6643) (self)
    bbbb (bbbb at tcp:192.0.2.2:6643)
    cccc (cccc at tcp:192.0.2.3:6643)
    dddd (dddd at tcp:192.0.2.3:6643)
"""


def test_stale_member_is_named_after_the_majority_is_lost():
    node = SimpleNamespace(is_invited_member=False, settled_clusters={"OVN_Northbound": parse_cluster_status(STATUS)})
    (finding,) = clusters(node)
    assert finding.evidence.endswith(
        "no contact with bbbb at tcp:192.0.2.2:6643 and cccc at tcp:192.0.2.3:6643, which has been replaced"
    )
