"""Tests of the dynamic routing options of routers and their ports."""

from __future__ import annotations

import pytest

from pyovn.northd.router.dynamic_routing import advertised_kinds, binding_options, datapath_ids
from pyovn.northd.topology import router_port as facts
from tests.northd.compiled import engine, router, router_port

MAC = "00:00:00:00:00:01"
ON = {"dynamic-routing": "true"}


@pytest.mark.parametrize(
    ("router_says", "port_says", "expected"),
    [
        ("", None, ""),
        ("connected,static", None, "connected static"),
        ("connected,static", "nat,lb", "lb nat"),
        ("connected,static", "", ""),
        ("connected-as-host,odd", None, "connected connected-as-host"),
    ],
)
def test_redistribute_option_of_a_port_overrides_that_of_its_router(
    router_says: str, port_says: str | None, expected: str
) -> None:
    said = {} if port_says is None else {"dynamic-routing-redistribute": port_says}
    options = {"dynamic-routing-redistribute": router_says}
    port = router_port("lrp", MAC, "10.0.0.1/24", options=said)
    assert " ".join(sorted(advertised_kinds(engine(router(port, options={**ON, **options})), "lrp"))) == expected
    assert not advertised_kinds(engine(router(port, options=options)), "lrp")


PLACED = {**ON, "chassis": "hv", "dynamic-routing-vrf-name": "vrf"}
MAINTAINED = {"dynamic-routing-maintain-vrf": "true", "dynamic-routing-port-name": "eth"}
NO_LEARNING = {"dynamic-routing-no-learning": "true"}


@pytest.mark.parametrize(
    ("options", "said", "is_redirect", "expected"),
    [
        ({"chassis": "hv", **NO_LEARNING}, MAINTAINED, True, {}),
        (ON, MAINTAINED, False, {}),
        (ON, MAINTAINED, True, {**ON, **MAINTAINED}),
        (PLACED, {}, False, {**ON, "dynamic-routing-vrf-name": "vrf"}),
        ({**ON, **NO_LEARNING}, {}, False, NO_LEARNING),
        ({**ON, **NO_LEARNING}, {"dynamic-routing-no-learning": "false"}, False, {}),
        (
            ON,
            {"dynamic-routing-redistribute-local-only": "true"},
            False,
            {"dynamic-routing-redistribute-local-only": "true"},
        ),
    ],
)
def test_dynamic_routing_options_are_copied_to_the_port_binding(
    options: dict[str, str], said: dict[str, str], is_redirect: bool, expected: dict[str, str]
) -> None:
    db = engine(router(router_port("lrp", MAC, "10.0.0.1/24", options=said), options=options))
    port = facts(db, "lrp")
    assert port is not None
    assert binding_options(db, port, is_redirect=is_redirect) == expected


@pytest.mark.parametrize(
    ("table", "told"), [("7", True), ("4294967295", True), ("0", False), ("-1", False), ("odd", False), ("", False)]
)
def test_valid_vrf_id_is_copied_to_the_datapath_binding(table: str, told: bool) -> None:
    assert datapath_ids({"dynamic-routing-vrf-id": table}) == ({"dynamic-routing-vrf-id": table} if told else {})


def test_next_hop_options_are_copied_to_the_datapath_binding() -> None:
    options = {"dynamic-routing-v4-prefix-nexthop": "10.0.0.1", "dynamic-routing-v6-prefix-nexthop": ""}
    assert datapath_ids(options) == {"dynamic-routing-v4-prefix-nexthop": "10.0.0.1"}
