"""The interfaces of earlier releases, implemented with the current code.

Nothing imports this package until a program uses a name of an earlier release. `pyovn.forward` resolves names that have
moved out of an existing module, and `pyovn.forward_members` the renamed members of a class. `modules.py` supplies the
modules that no longer have a file.
"""
