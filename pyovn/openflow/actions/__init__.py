"""Encodes, decodes and checks actions and instructions.

Each action registers an encoder and a decoder in `registry.py`; Nicira's are in `nicira/`. Decoding arbitrary bytes
raises nothing but `OpenFlowError`, and nesting is limited. `check.py` then verifies that a flow's match guarantees the
headers that its actions use.
"""
