#!/bin/sh
# install.sh COMMIT: installs that commit of pyovn into .venv/release-COMMIT. If git lacks it, the soak skips its upgrade.
# The release is compiled if the checkout is, so that comparisons show only the differences between the versions.
set -eu
cd "$(dirname "$0")/../../.."
target=.venv/release-$1
export PYOVN_COMPILED=0
[ -z "$(find pyovn -name '*__mypyc.*.so')" ] || PYOVN_COMPILED=1
if grep -qsx "compiled=$PYOVN_COMPILED" "$target/.installed"; then
    exit 0
fi
git cat-file -e "$1^{commit}" 2>/dev/null || { echo "git does not have the commit $1"; exit 0; }
sources=$(mktemp -d)
trap 'rm -rf "$sources"' EXIT
git archive "$1" | tar -x -C "$sources"
# Releases up to 26.3.12 do not run on Python 3.15, so this uses the distribution's Python.
[ $PYOVN_COMPILED = 0 ] || sh tests/integration/system.sh python3-dev
/usr/bin/python3 -m venv --clear --without-pip "$target"
.venv/bin/python -m pip --python "$target/bin/python" install -q --disable-pip-version-check "$sources"
echo "compiled=$PYOVN_COMPILED" >"$target/.installed"
