#!/bin/sh
# Build the package from a copy of this checkout, and put it into FOLDER. The version has the commit's time, so that apt
# can also upgrade between two builds of one version.
#
#   build.sh FOLDER [pyovn-tools]
set -eu
package=${2:-pyovn}
[ "$package" = pyovn ] || export DEB_BUILD_PROFILES=pkg.pyovn.tools
mkdir -p "$1"
folder=$(realpath "$1")
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/pyovn"
tar -c --exclude=__pycache__ --exclude='*.so' debian docs launchers pyovn setup.py pyproject.toml LICENSE NOTICE ./*.md \
    tools/setup.py tools/pyproject.toml tools/LICENSE tools/NOTICE | tar -x -C "$work/pyovn"
/usr/bin/python3 -B -c 'from pyovn.runtime.commit import commit; print(commit())' >"$work/pyovn/pyovn/commit.txt"
version=$(/usr/bin/python3 -B -c 'import pyovn; print(pyovn.__version__)')
if [ -e .git ]; then
    version=$version+git$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d.%H%M%S)
    sed -i "s/>  .*/>  $(git log -1 --format=%cD)/" "$work/pyovn/debian/changelog"
fi
sed -i "1s/(.*)/($version)/" "$work/pyovn/debian/changelog"

cd "$work/pyovn"
# Variables of the calling make, such as PYTHON, would override those of debian/rules.
unset MAKEFLAGS
PATH=/usr/sbin:/usr/bin:/sbin:/bin dpkg-buildpackage --build=binary --no-sign
rm -f "$folder/$package"_*.deb
mv "../$package"_*.deb "$folder"
