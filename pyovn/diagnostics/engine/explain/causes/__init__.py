"""Explains why a packet does not arrive: finds the responsible row from its trace, and a command that would fix it.

Each function returns or yields `Fault`: a sentence, the responsible row, and commands for the fix. Begin with
`ordered.py`, which lists the sources of causes. `trace.py` follows the packet and its reply, and `dropped.py`
dispatches on the stage that dropped the packet. Each other module covers one topic; `router_rows.py` and `new_links.py`
only look up rows and choose values. If no row can be identified, the cause names the logical flow.

A fault that needs no packet belongs to `northd/problems/`, from which `explain/known.py` takes it.
"""
