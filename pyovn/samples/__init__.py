"""The databases of the two small clouds that the manual shows, as real Neutron and ovn-kubernetes wrote them."""

from __future__ import annotations

from pathlib import Path

SAMPLES = {name: Path(__file__).parent / name for name in ("openstack", "kubernetes")}
"""The directory of each cloud. The tools accept it as `--nb`."""
