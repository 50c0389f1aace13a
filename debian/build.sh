#!/bin/sh
# Build the package from a copy of this checkout, and put it into FOLDER. The version has the commit's time, so that apt
# can also upgrade between two builds of one version. PYTHON names the Python that runs the build.
#
#   build.sh FOLDER [pyovn-tools]
set -eu
package=${2:-pyovn}
[ "$package" = pyovn ] || export DEB_BUILD_PROFILES=pkg.pyovn.tools
mkdir -p "$1"
folder=$(realpath "$1")
cd "$(dirname "$0")/.."
export PYTHON="${PYTHON:-python$(cat .python-version)}"
[ -e build/site/index.html ] || { echo "the manual has not been built; run \`make docs\` first" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/pyovn"
tar -c --exclude=__pycache__ --exclude='*.so' build/site debian docs launchers pyovn release setup.py pyproject.toml \
    LICENSE NOTICE ./*.md .python-version requirements-dev.txt tools/setup.py tools/pyproject.toml tools/LICENSE tools/NOTICE | tar -x -C "$work/pyovn"
"$PYTHON" -B -c 'from pyovn.runtime.commit import commit; print(commit())' >"$work/pyovn/pyovn/commit.txt"
version=$("$PYTHON" -B -c 'import pyovn; print(pyovn.__version__)')
if [ -e .git ]; then
    version=$version+git$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d.%H%M%S)
    sed -i "s/>  .*/>  $(git log -1 --format=%cD)/" "$work/pyovn/debian/changelog"
fi
sed -i "1s/(.*)/($version)/" "$work/pyovn/debian/changelog"

# The name may be a relative path.
PYTHON=$("$PYTHON" -c 'import sys; print(sys.executable)')
cd "$work/pyovn"
# Variables of the calling make would override those of debian/rules.
unset MAKEFLAGS
dpkg-buildpackage --build=binary --no-sign
rm -f "$folder/$package"_*.deb
mv "../$package"_*.deb "$folder"
