"""The printed model is the one that the answers use: passing it back unchanged changes no verdict."""

from __future__ import annotations

import pytest

from pyovn.diagnostics.engine.explain.listing import table_of
from pyovn.diagnostics.engine.explain.survey import SurveyTerms
from pyovn.diagnostics.engine.reach.traffic import parse_traffic
from pyovn.diagnostics.model.outside.defaults import whole_outside
from pyovn.diagnostics.model.outside.file import format_outside, parse_outside
from tests.diagnostics.reach.cloud_options import add_options
from tests.diagnostics.reach.clouds import bring_up, plan_cloud
from tests.diagnostics.reach.networks import read


@pytest.mark.essential(step=8)
@pytest.mark.long
@pytest.mark.parametrize("seed", range(8))
def test_defaults_give_the_same_table_when_they_are_passed_back(seed):
    add_options(cloud := plan_cloud(seed))
    lab = bring_up(cloud)
    terms = SurveyTerms(parse_traffic(["tcp/80"]), by_aliases=True)
    printed = parse_outside("printed", format_outside(whole_outside(read(lab))))
    guessed, stated = (table_of(network, "any", "any", terms) for network in (read(lab), read(lab, printed)))
    assert (guessed.passes, guessed.nothing, guessed.unknown) == (stated.passes, stated.nothing, stated.unknown)
