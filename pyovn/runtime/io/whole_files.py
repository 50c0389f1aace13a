"""Replaces small text files so that a reader, or a crash, finds either the old content or the new."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from tempfile import NamedTemporaryFile


def write_whole(file: Path, text: str, *, is_private: bool) -> None:
    """Replace a file atomically and durably.

    A private file is readable only by its owner, even while it is being written.
    """
    write_all_whole({file: text}, private=file if is_private else None)


def write_all_whole(
    texts: Mapping[Path, str], *, private: Path | None = None, owner: tuple[int, int] = (-1, -1)
) -> None:
    """Like `write_whole`, for several files, none of which is replaced until all have been written.

    `owner` has the user and group ids for the `private` one.
    """
    written: dict[Path, Path] = {}
    try:
        for file, text in texts.items():
            with NamedTemporaryFile("w", encoding="utf-8", dir=file.parent, prefix=".", delete=False) as new:
                written[file] = Path(new.name)
                new.write(text)
                new.flush()
                os.fchmod(new.fileno(), 0o600 if file == private else 0o644)
                os.fchown(new.fileno(), *(owner if file == private else (-1, -1)))
                os.fsync(new.fileno())
        for file, temporary in written.items():
            temporary.replace(file)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(file)) from None
    finally:
        for temporary in written.values():
            temporary.unlink(missing_ok=True)
    for parent in {file.parent for file in texts}:
        folder = os.open(parent, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
