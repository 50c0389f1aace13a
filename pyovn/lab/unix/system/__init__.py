"""System commands of a simulated host: services, packages, files and kernel settings.

They act on the simulated host only. A command that the lab cannot simulate prints the reason (`absent.py`).
"""
