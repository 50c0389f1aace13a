"""The contents of the replacements: a script for each daemon, and the schemas."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from pathlib import Path
from shlex import quote

from pyovn.diagnostics.tools.doctor.replaced import MARK
from pyovn.replacement import ORIGINAL, ReplacementError
from pyovn.replacement.directories import overriding
from pyovn.replacement.files import InstalledFile
from pyovn.replacement.packages import output_of
from pyovn.schemas import schema_of_file
from pyovn.services import commands

_SCRIPT = """\
#!/bin/sh
# `{mark}` has put this script in the place of upstream's program. `pyovn restore {name}` undoes that.
program={program}
export {variable}={original}

if [ ! -x "$program" ]; then
    echo "{name}: $program is missing, so upstream's program runs" >&2
    exec "${variable}" "$@"
fi

# The directories that are compiled into upstream's program.
{directories}
exec "$program" "$@"
"""


def current_bundle() -> Path | None:
    """The link to the newest build, if this process runs from the bundle."""
    return Path(sys.prefix).with_name("current") if Path(sys.prefix, "COMPONENTS").exists() else None


def own_program(name: str) -> Path:
    """The path of one of pyovn's daemons, which has been tried. In the bundle, that path follows upgrades."""
    if not commands.is_ours(name):
        raise ReplacementError("this installation of pyovn has no daemons; use /opt/pyovn/bin/pyovn of the bundle")
    bundle = current_bundle()
    program = bundle / "bin" / name if bundle else Path(commands.program(name))
    output_of(program, "--help")
    return program


def script_for(file: InstalledFile, directories: Mapping[str, str]) -> bytes:
    lines = []
    # Sorting puts DBDIR before SYSCONFDIR, whose default must not override it.
    for variable, directory in sorted(directories.items()):
        given = "".join(f"${name}" for name in overriding(variable))
        lines.append(f'[ -n "{given}" ] || export {variable}={quote(directory)}')
    script = _SCRIPT.format(
        mark=MARK,
        name=file.name,
        program=quote(str(own_program(file.name))),
        variable=ORIGINAL,
        original=quote(str(file.kept)),
        directories="\n".join(lines),
    )
    return script.encode()


def schema_for(file: InstalledFile) -> bytes:
    schema = schema_of_file(file.name)
    assert schema is not None
    # The checksum is the only member of a schema that may hold any text.
    return f"{json.dumps(schema.to_json() | {'cksum': MARK}, indent=1)}\n".encode()
