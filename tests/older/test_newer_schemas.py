"""pyovn's servers and ovn-northd run the databases of real clouds under the schemas of upstream's next release.

PYOVN_NEXT_SCHEMAS names a directory with upstream's `ovn-nb.ovsschema` and `ovn-sb.ovsschema`, such as its source tree.
"""

import gzip
import json
import os
import shutil
import sys
from pathlib import Path

import pytest

from pyovn.samples import SAMPLES
from pyovn.schemas import sb
from tests.docs.steps import play
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S

SCHEMAS = os.environ.get("PYOVN_NEXT_SCHEMAS", "")
pytestmark = [
    pytest.mark.long,
    pytest.mark.reference,
    pytest.mark.skipif(not SCHEMAS, reason="PYOVN_NEXT_SCHEMAS names no directory with newer schemas"),
]
NODES = {"openstack": "openstack/central", "kubernetes n1": "kubernetes/n1", "kubernetes n2": "kubernetes/n2"}
SYNC = f"ovn-nbctl --timeout={PATIENCE_S} --wait=sb"


@pytest.fixture(params=NODES)
def sh(request, tmp_path):
    """Runs a script on a central node that serves one of the sample clouds."""
    cloud, node = NODES[request.param].split("/")
    for db in ("nb", "sb"):
        packed = SAMPLES[cloud] / f"{node}-ovn{db}_db.db.gz"
        (tmp_path / f"ovn{db}_db.db").write_bytes(gzip.decompress(packed.read_bytes()))
        shutil.copy(Path(SCHEMAS, f"ovn-{db}.ovsschema"), tmp_path)

    def sh(script):
        script = f"PATH={Path(sys.executable).parent}:$PATH; {script}".replace("/var/run/ovn", str(tmp_path))
        done = Place(tmp_path).program(["sh", "-ec", script])
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    # The servers would listen at the cloud's addresses.
    for db, name in (("nb", "OVN_Northbound"), ("sb", "OVN_Southbound")):
        unlisted = {"op": "update", "table": f"{db.upper()}_Global", "where": [], "row": {"connections": ["set", []]}}
        sh(f"ovsdb-tool transact ovn{db}_db.db '{json.dumps([name, unlisted])}'")
    request.addfinalizer(lambda: sh("ovn-ctl stop_northd"))
    sh(f"ovn-ctl start_northd; {SYNC} sync")
    return sh


def test_cloud_keeps_its_flows_and_takes_changes_under_the_newer_schemas(sh, tmp_path):
    wanted = [json.loads((tmp_path / f"ovn-{db}.ovsschema").read_text())["version"] for db in ("nb", "sb")]
    assert wanted[1] != sb.VERSION, "the schemas are not newer"
    flows = sh("ovn-sbctl lflow-list")
    assert "ls_in_l2_lkup" in flows

    play(lambda step: sh(step.command), "docs/guides/clients.md", "A client that needs newer schemas")
    for restart in ("", "ovn-ctl restart_northd;"):
        sh(f"{restart} {SYNC} sync")
        versions = sh("for db in nb sb; do ovsdb-client get-schema-version unix:/var/run/ovn/ovn${db}_db.sock; done")
        assert versions.split() == wanted
        assert sh("ovn-sbctl lflow-list") == flows

    sh(f"{SYNC} ls-add new -- lsp-add new new-port -- lsp-set-addresses new-port '02:00:00:00:99:01 10.99.0.1'")
    assert "eth.dst == 02:00:00:00:99:01" in sh("ovn-sbctl lflow-list new")
    sh(f"{SYNC} ls-del new")
    assert sh("ovn-sbctl lflow-list") == flows
    assert sh("ovn-appctl -t ovn-northd status") == "Status: active\n"
    assert "Traceback" not in "".join(file.read_text() for file in tmp_path.glob("*.log"))
