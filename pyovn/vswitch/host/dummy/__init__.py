"""Dummy devices (`--enable-dummy`), which replace the kernel's network in tests.

They never touch the host's devices and need no root. `devices.py` carries out device requests, `commands.py` injects
frames, and `wire.py` connects devices by streams and writes capture files.
"""
