"""Encodes and decodes Nicira's action extensions, which Open vSwitch implements and OVN uses.

Each module registers a group of related actions in `actions/registry.py`. If an action has several subtypes, the
encoder uses the oldest subtype that can express the action's arguments. Invalid bytes raise `OpenFlowError`.
"""
