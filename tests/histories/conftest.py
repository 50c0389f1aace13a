"""Skips the tests in this directory if the modules are compiled, because compiled modules do not accept simulated loops and streams."""

import pytest

from pyovn.runtime.io import stream


@pytest.fixture(autouse=True)
def sources_only():
    if not stream.__file__.endswith(".py"):
        pytest.skip("histories need the modules that are not compiled (`make pure`)")
