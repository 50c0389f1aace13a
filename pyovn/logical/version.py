"""The version of the interface between ovn-northd and ovn-controller; hosts with `ovn-match-northd-version` compare it."""

from __future__ import annotations

from pyovn.schemas import sb

INTERNAL_VERSION = f"26.03.2-{sb.VERSION}-82.14"
"""Release, southbound schema version, and a number for the actions."""

MATCHING_VERSIONS = (INTERNAL_VERSION, f"26.03.3-{sb.VERSION}-82.14")
"""The versions that count as the same. OVN's 26.03 branch has the next release's number, with the same schema and actions."""
