"""Explains why a packet does not arrive: finds the responsible row from its trace, and a command that would fix it.

Each function returns or yields a `Cause`: a sentence, the responsible row, and commands for the fix. `ordered.py` lists the causes
in the order in which a packet meets them. `dropped.py` dispatches on the stage that dropped the packet. Each other module covers one
topic. If no row can be identified, the cause names the logical flow.
"""
