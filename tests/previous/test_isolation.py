"""Each release runs its own code. Otherwise the other tests would compare the checkout with itself."""

import pytest

from pyovn import __version__
from tests.docs.pages import ROOT
from tests.previous.hosts import NEW, OLD, old_version


@pytest.mark.parametrize("release", [OLD, NEW], ids=["previous", "checkout"])
def test_python_imports_the_package_of_its_release(make_host, release):
    path = make_host(release).must("python -c 'import pyovn; print(pyovn.__file__)'")
    assert path.startswith(f"{OLD}/lib/" if release == OLD else f"{ROOT}/pyovn/")


def test_programs_ignore_a_package_in_the_working_directory(make_host):
    host = make_host(OLD)
    (host.home / "pyovn").mkdir()
    (host.home / "pyovn/__init__.py").write_text("raise SystemExit('imported from the working directory')")
    assert old_version() in host.must("pyovn --version")
    host.release = NEW
    assert __version__ in host.must("pyovn --version")
