"""Ethernet VPN (EVPN): connects logical switches to other VTEPs by VXLAN.

A routing daemon, such as FRR, exchanges the addresses, and passes them through the kernel's neighbor tables
(`controller/kernel/`). They reach the queries as rows, so flows and tunnels follow them like any other change.
`neighbors.py` lists the local addresses to advertise. A VTEP that cannot be reached is reported as a problem.
"""
