#!/bin/sh
# other_python.sh VERSION [oldest]: runs `make test` and the test for growth on that Python, in a copy of the checkout under build/.
# With `oldest`, each library has the lowest version that pyproject.toml allows.
# The Python comes from PATH, pyenv or, if neither has it, from conda-forge by micromamba.
set -eu
cd "$(dirname "$0")/.."
version=$1 libraries=${2:-}
place=$PWD/build/python-$version${libraries:+-$libraries}

find_python() {
    for python in "python$version" "${PYENV_ROOT:-$HOME/.pyenv}/versions/$version".*/bin/python "$place/conda/bin/python"; do
        if "$python" -c 'import sys; print(sys.executable)' 2>/dev/null; then
            return 0
        fi
    done
    return 1
}

if ! find_python >/dev/null && command -v micromamba >/dev/null; then
    micromamba create -q -y -p "$place/conda" -c conda-forge "python=$version" pip
fi
if ! python=$(find_python); then
    echo "Python $version is skipped: it needs python$version or micromamba on PATH"
    exit 0
fi

# Keep the copy's virtual environment from the last run, and replace all else.
mkdir -p "$place/checkout"
find "$place/checkout" -mindepth 1 -maxdepth 1 ! -name .venv -exec rm -rf {} +
git ls-files -z | tar --null --files-from=- --ignore-failed-read -cf - | tar -xf - -C "$place/checkout"
cd "$place/checkout"
if [ "$libraries" = oldest ]; then
    "$python" tests/oldest_libraries.py requirements-dev.txt
fi
git init -q
git add -A
git -c user.name=pyovn -c user.email=pyovn@localhost commit -q -m "A copy of the checkout"
make test PYTHON="$python"
make test-long PYTHON="$python" TESTS=tests/growth
