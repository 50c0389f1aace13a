"""A database server whose disk is full still answers, so only the free space shows that it refuses every change."""

import pytest

from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.report import examine
from tests.diagnostics.doctor.exposition import values
from tests.diagnostics.doctor.lab_system import LabSystem
from tests.diagnostics.why.small_network import in_lab

FILE = "/etc/openvswitch/conf.db"


@pytest.mark.parametrize(("blocks", "fault_count"), [(0, 1), (100, 1), (100000, 0)])
def test_full_disk_of_a_database_is_a_fault_and_has_a_metric(blocks, fault_count):
    system = LabSystem(in_lab())
    system.files.append(FILE)
    system.replies[f"stat -f -c %a %S {FILE}"] = f"{blocks} 4096\n"
    (result,) = (each for each in examine(Node(system, {}, {}), probe=False) if each.check == "disk space")
    assert [FILE in finding.sentence for finding in result.findings] == [True] * fault_count and not result.not_checked
    assert values(system)[f'ovn_database_free_bytes{{file="{FILE}"}}'] == blocks * 4096
