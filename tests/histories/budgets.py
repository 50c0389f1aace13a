"""The budgets of the database servers in a history.

With the usual ones, a network this small would never exhaust any.
"""

from contextlib import contextmanager
from random import Random
from unittest.mock import patch

from pyovn.core.budget import READING_NS
from pyovn.ovsdb.serving import download, scheduler, served

SHARES_NS = (READING_NS, 3 * READING_NS, 30 * READING_NS, scheduler.SHARE_NS)
BATCH_ROWS = (1, 3, 20, download.BATCH_ROWS)
MAX_DOWNLOADS = (1, 2, scheduler.MAX_DOWNLOADS)


def draw_budgets(seed):
    """A server's share of time, the rows of a download's batch, and the number of simultaneous downloads."""
    random = Random(f"budgets {seed}")
    return random.choice(SHARES_NS), random.choice(BATCH_ROWS), random.choice(MAX_DOWNLOADS)


@contextmanager
def server_budgets(seed):
    """Give a seed's budgets to the servers that start in the block."""
    share_ns, batch_rows, max_downloads = draw_budgets(seed)
    with (
        patch.multiple(scheduler, SHARE_NS=share_ns, MAX_DOWNLOADS=max_downloads),
        patch.object(download, "BATCH_ROWS", batch_rows),
        patch.object(served, "BATCH_ROWS", batch_rows),
    ):
        yield
