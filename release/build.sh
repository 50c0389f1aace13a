#!/bin/sh
# Build all files of a release into FOLDER. PYTHON must be of the version in .python-version, with pip and setuptools.
# PYOVN_COMPILED=0 makes a quick trial, without the wheel for hosts and with an uncompiled Debian package and bundle.
#
#   build.sh FOLDER PYTHON
set -eu
mkdir -p "$1"
folder=$(realpath "$1") compiled=${PYOVN_COMPILED:-1}
export PYTHON="$2"
cd "$(dirname "$0")/.."
dpkg-checkbuilddeps || { echo "make dist: this needs Debian 12, and \`apt-get build-dep ./\` first" >&2; exit 1; }
command -v micromamba >/dev/null || { echo "make dist: the bundle and the Debian packages need micromamba" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

sdist() { # PROJECT
    (cd "$1" && "$PYTHON" -c 'import sys; from setuptools import build_meta; build_meta.build_sdist(sys.argv[1])' "$work" >/dev/null)
}

# pip's cache would not tell the compiled wheel from the pure one.
wheel() { # SDIST
    "$PYTHON" -m pip wheel --quiet --no-deps --no-cache-dir --wheel-dir "$work" "$1"
}

export PYOVN_COMPILED=0
sdist .
sdist tools
wheel "$work"/pyovn-*.tar.gz
wheel "$work"/pyovn_tools-*.tar.gz
"$PYTHON" release/one_file.py "$work"/pyovn_tools-*.whl
PYOVN_WHEEL=$(echo "$work"/pyovn_tools-*.whl) sh debian/build.sh "$work" pyovn-tools

packaged=$(echo "$work"/pyovn-*-none-any.whl)
if [ "$compiled" != 0 ]; then
    export PYOVN_COMPILED=1
    wheel "$work"/pyovn-*.tar.gz
    packaged=$(echo "$work"/pyovn-*-linux_*.whl)
fi
PYOVN_WHEEL=$packaged sh debian/build.sh "$work"
"$PYTHON" release/bundle.py "$work" "$packaged" >/dev/null

(cd "$work" && sha256sum pyovn* >SHA256SUMS)
rm -f "$folder"/pyovn[-_]*
mv "$work"/* "$folder"
