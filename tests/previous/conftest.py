"""The fixture that makes hosts."""

import pytest

from tests.integration.needs import missing
from tests.previous.hosts import IS_INSTALLED, Host


@pytest.fixture(scope="module")
def make_host(tmp_path_factory):
    if not IS_INSTALLED:
        pytest.skip("needs the previous release, which `make test-previous` installs from git")
    if reason := missing("ip", "ping", "curl", "openssl"):
        pytest.skip(reason)
    return lambda release: Host(release, tmp_path_factory.mktemp("host"))
