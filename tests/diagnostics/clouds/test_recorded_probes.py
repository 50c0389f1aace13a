"""Compares `pyovn why` with probes in real clouds. `tests/clouds/excerpt.py` has made the recordings."""

import pytest

from tests.clouds.answers import HALF, RIGHT, WRONG, compare, probes_in
from tests.diagnostics.clouds.recorded_clouds import RECORDINGS


@pytest.mark.parametrize("cloud", sorted(path.name for path in RECORDINGS.iterdir()))
def test_no_answer_contradicts_a_probe(cloud):
    results = [compare(RECORDINGS / cloud, probe) for probe in probes_in(RECORDINGS / cloud)]
    assert [description for result, description in results if result in (WRONG, HALF)] == []
    assert sum(result == RIGHT for result, _ in results) >= 0.8 * len(results) > 0
