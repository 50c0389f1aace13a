"""Ports follow their devices, whatever happens to names and indexes. tests/kernels/module.sh does the same on the module."""

import sys
from pathlib import Path

import pytest

from tests.integration.test_system_ports import veths

pytestmark = [pytest.mark.integration, pytest.mark.slow]
__all__ = ["veths"]


@pytest.mark.parametrize(("provider", "seed"), [("ebpf", 1), ("python", 2)])
def test_devices_are_created_deleted_renamed_and_moved(veths, provider, seed):
    settings = f"PATH={Path(sys.executable).parent}:/usr/sbin:/usr/bin:/sbin:/bin", f"SWITCH_SOCKET={veths.folder}/a/ovs-vswitchd.ctl"
    veths.run("env", *settings, sys.executable, "-m", "tests.integration.device_churn", provider, str(seed), "20", host="a")
    assert "left out" not in (veths.folder / "a/ovs-vswitchd.log").read_text()
