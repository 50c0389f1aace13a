"""Explains why a packet does not arrive: finds the responsible row from its trace, and a command that would fix it.

Each function returns or yields `Evidence`: a sentence, the responsible row, and commands for the fix. `ordered.py` lists the causes
in the order in which a packet meets them. `dropped.py` dispatches on the stage that dropped the packet. Each other module covers one
topic; `router_rows.py` and `new_links.py` only look up rows and write commands for them. If no row can be identified, the cause names
the logical flow.
"""
