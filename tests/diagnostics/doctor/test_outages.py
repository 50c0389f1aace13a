"""`pyovn doctor` names the causes of outages on real hosts, and reports nothing on healthy ones."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.diagnostics.doctor.outages import OUTAGES
from tests.integration import needs
from tests.integration.needs import NAMESPACES


@pytest.mark.integration
@pytest.mark.long
@pytest.mark.parametrize("daemons", ["own", pytest.param("path", marks=pytest.mark.reference)])
def test_doctor_reports_the_cause_of_each_outage(daemons):
    needs.need("unshare", "nsenter", "nft", "ping")
    environment = os.environ | {"PYOVN_DAEMONS": daemons}
    if daemons == "path":
        reference = os.environ["PYOVN_REFERENCE"]
        environment["PATH"] = f"{reference}/bin:{reference}/sbin:{environment['PATH']}"
    command = [*NAMESPACES, sys.executable, "-m", "tests.diagnostics.doctor.outages"]
    done = subprocess.run(
        command,
        cwd=Path(__file__).parents[3],
        env=environment,
        capture_output=True,
        text=True,
        timeout=900,
        check=False,
    )
    assert (done.stdout.splitlines(), done.returncode) == ([f"ok: {name}" for name in OUTAGES], 0), done.stderr
