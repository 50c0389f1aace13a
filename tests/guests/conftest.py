from contextlib import closing

import pytest

from tests.guests.host import DATAPATHS, GuestHost


@pytest.fixture(scope="module", params=DATAPATHS)
def host(request, tmp_path_factory):
    with closing(GuestHost(tmp_path_factory.mktemp("host"), request.param)) as made:
        made.start()
        yield made
