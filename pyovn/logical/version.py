"""The version of the interface between ovn-northd and ovn-controller; hosts with `ovn-match-northd-version`
compare it.
"""

from __future__ import annotations

from pyovn.schemas import sb

INTERNAL_VERSION = f"26.03.2-{sb.VERSION}-82.14"
"""The OVN release, the southbound schema version, and the version of the logical actions."""

MATCHING_VERSIONS = (INTERNAL_VERSION, f"26.03.3-{sb.VERSION}-82.14")
"""The versions that `ovn-match-northd-version` accepts. Upstream's 26.03 branch already has the next release number,
but the same schema and actions.
"""
