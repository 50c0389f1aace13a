"""The environment and the kinds of files, without `os`, whose import would add a tenth to the run time of a short
command.
"""

from __future__ import annotations

import posix
import sys

SOCKET = 0o140000
REGULAR = 0o100000
DIRECTORY = 0o040000
_S_IFMT = 0o170000


def environment() -> dict[str, str]:
    """A copy of the environment variables."""
    encoding = sys.getfilesystemencoding()
    return {
        name.decode(encoding, "surrogateescape"): value.decode(encoding, "surrogateescape")
        for name, value in posix.environ.items()
    }


def file_kind(path: str) -> int | None:
    """The type bits of a file's mode, such as `SOCKET`; None if there is no such file."""
    try:
        return posix.stat(path).st_mode & _S_IFMT
    except OSError, ValueError:
        return None
