"""Answers agree with packets in clouds as Neutron, ovn-kubernetes and Incus build them."""

import pytest

from tests.histories.seeds import seeds
from tests.reach.cloud_questions import ask


@pytest.mark.parametrize("seed", seeds(5))
def test_answers_agree_with_packets(seed):
    results, wrong, _ = ask(seed, 60)
    assert not wrong
    assert results["yes"] and results["no"]
