"""The parts of the command `pyovn lab`, whose module is `subcommands/lab.py`."""
