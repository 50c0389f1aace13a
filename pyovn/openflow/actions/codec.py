"""Encodes and decodes action lists and instructions for OpenFlow 1.0 to 1.5 with Nicira's extensions."""

from __future__ import annotations

from pyovn.openflow.actions import field_actions, standard_actions
from pyovn.openflow.actions.instruction import decode_instructions, encode_instructions
from pyovn.openflow.actions.registry import decode_actions, encode_actions
from pyovn.openflow.nicira import control, controller, ct, learn, registers, sample

FAMILIES = (standard_actions, field_actions, registers, control, controller, ct, learn, sample)
"""The modules that register actions."""

__all__ = ["FAMILIES", "decode_actions", "decode_instructions", "encode_actions", "encode_instructions"]
