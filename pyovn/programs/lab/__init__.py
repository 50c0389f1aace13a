"""The parts of the command `pyovn lab`, whose entry point is `subcommands/lab.py`."""
