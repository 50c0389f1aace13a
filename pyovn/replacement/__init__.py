"""`pyovn replace` and `pyovn restore`: put pyovn's daemons into an upstream installation, and take them out again.

Upstream's packages, units and scripts stay. A path changes only by one rename, so it always has a working file, and
either command completes one that was interrupted. Read `files.py` first, and then `steps.py`.
"""

ORIGINAL = "PYOVN_ORIGINAL"
"""The environment variable in which a replaced daemon gets the path of upstream's program."""


class ReplacementError(Exception):
    """A step cannot be taken. The text says why."""
