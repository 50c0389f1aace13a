"""`oldest_libraries.py FILE` pins each library in a requirements file to its lower bound in pyproject.toml."""

import re
import sys
import tomllib
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[1] / "pyproject.toml"


def lower_bounds():
    lists = tomllib.loads(PROJECT.read_text())["tool"]["pyovn"].values()
    return dict(re.match(r"([\w.-]+)>=([\d.]+)", line).groups() for lines in lists for line in lines)


def pin(file):
    versions = dict(line.split("==") for line in file.read_text().splitlines() if not line.startswith("#"))
    file.write_text("".join(f"{name}=={version}\n" for name, version in (versions | lower_bounds()).items()))


if __name__ == "__main__":
    pin(Path(sys.argv[1]))
