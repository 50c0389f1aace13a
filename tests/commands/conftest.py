import os

import pytest


@pytest.fixture(autouse=True)
def _machine_without_ovn(monkeypatch, tmp_path):
    """The commands find no daemons, and leave the environment as it was."""
    monkeypatch.setattr(os, "environ", os.environ.copy())
    for name in ("OVN_NB_DB", "OVN_SB_DB", "OVN_NBCTL_OPTIONS"):
        os.environ.pop(name, None)
    for name in ("OVN_RUNDIR", "OVS_RUNDIR", "OVN_DBDIR", "OVS_DBDIR"):
        os.environ[name] = str(tmp_path)
