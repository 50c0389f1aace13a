"""The place at which a *no* says that the traffic stops is the place at which real frames are seen last."""

from collections import Counter

import pytest

from tests.diagnostics.benchmark import stops

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")]


@pytest.mark.parametrize(
    ("seed", "count"), [pytest.param(0, 4, marks=pytest.mark.essential), (1, 16), (2, 16), (3, 16), (5, 16), (7, 16)]
)
def test_frames_stop_where_the_answer_says(seed, count):
    results = list(stops.results(seed, count))
    assert [each for each in results if each[0] not in (stops.AGREES, stops.NOT_COMPARED)] == []
    assert Counter(result for result, _ in results)[stops.AGREES] > count / 2
