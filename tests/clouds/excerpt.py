"""Copies some states of a recording with their probes, for the quick tests: `python -m tests.clouds.excerpt FROM TO
NUMBER...`.
"""

import gzip
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.clouds.answers import probes_in


def _compacted(compressed):
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "copy.db")
        file.write_bytes(gzip.decompress(compressed))
        subprocess.run([Path(sys.executable).with_name("ovsdb-tool"), "compact", file], check=True)
        return gzip.compress(file.read_bytes(), mtime=0)


def main(source, target, numbers):
    for number in numbers:
        (target / "databases" / number).mkdir(parents=True)
        for file in (source / "databases" / number).iterdir():
            (target / file.relative_to(source)).write_bytes(_compacted(file.read_bytes()))
    lines = [json.dumps(probe) + "\n" for probe in probes_in(source) if probe["databases"] in numbers]
    (target / "probes.jsonl").write_text("".join(lines))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3:])
