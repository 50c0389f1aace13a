"""Encodes and decodes all messages and actions.

A daemon imports this, so that nothing is left to import while it runs.
"""

from __future__ import annotations

from pyovn.openflow import message
from pyovn.openflow.actions import codec as action_codec
from pyovn.openflow.message_registry import decode, encode
from pyovn.openflow.versions import VERSIONS

__all__ = ["VERSIONS", "action_codec", "decode", "encode", "message"]
