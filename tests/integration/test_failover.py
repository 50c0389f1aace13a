"""Gateway failover when one of two gateway chassis is cut off. A third host sends traffic through them, and runs
pyovn's or upstream's ovs-vswitchd.

`tests/lab/test_faults.py` tests in simulated time how soon the second gateway takes over.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.integration.needs import OPEN_VSWITCH, need
from tests.integration.two_hosts import HERE, run_script

pytestmark = [pytest.mark.integration, pytest.mark.long]


@pytest.mark.parametrize("third", ["", OPEN_VSWITCH], ids=["ours", "open_vswitch"])
def test_standby_gateway_chassis_takes_over_and_fails_back(tmp_path: Path, third: str) -> None:
    need(*([third] if third else []))
    printed = run_script(tmp_path, AFTER=str(HERE / "failover.sh"), THIRD=third)
    assert re.findall("leader: (.*)", printed) == ["hv1", "hv2", "hv1"]
