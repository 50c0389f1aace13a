"""Gives each test file a site of its own."""

import pytest

from tests.clouds.site import is_isolated, isolated_site
from tests.integration.needs import need


@pytest.fixture(scope="module")
def site(request):
    need("iperf3", "curl")
    if not is_isolated():
        pytest.skip("runs only under tests/clouds/enter.sh, which leaves no route out")
    with isolated_site(request.path.stem.removeprefix("test_")) as made:
        yield made
