"""The subcommands of `pyovn`, one in each module; `programs/pyovn.py` lists them.

A module is imported only when its subcommand runs. It connects the logic in `pyovn.cli` to this machine's sockets,
files and terminal, and its function returns the exit status.
"""
