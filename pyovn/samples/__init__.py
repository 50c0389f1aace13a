"""The databases of the small clouds that the manual shows, as real Neutron and ovn-kubernetes wrote them.

`broken-openstack` is `openstack` with the faults that `tests/docs/broken_sample.py` adds.
"""

from __future__ import annotations

from pathlib import Path

SAMPLES = {name: Path(__file__).parent / name for name in ("openstack", "broken-openstack", "kubernetes")}
"""The directory of each cloud. The tools accept it as `--nb`."""
