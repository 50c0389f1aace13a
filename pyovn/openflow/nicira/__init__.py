"""Encodes and decodes Nicira's action extensions, which Open vSwitch implements and OVN uses.

Each module registers one family in `actions/registry.py`. Where an action has several subtypes, the oldest one that can express the value
is sent. Invalid bytes raise `OpenFlowError`.
"""
