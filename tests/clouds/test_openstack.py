"""Real Neutron with its OVN agent and Octavia's provider, on three hosts."""

import pytest

from tests.clouds.openstack import services
from tests.clouds.openstack.cloud import OpenStack
from tests.clouds.openstack.scenarios import *  # noqa: F403

pytestmark = pytest.mark.skipif(not services.is_installed(), reason="needs tests/clouds/openstack/install.sh")


@pytest.fixture(scope="module")
def cloud(site):
    return OpenStack(site)
