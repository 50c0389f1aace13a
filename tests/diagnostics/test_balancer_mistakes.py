"""`problems` and `why` name the mistakes in health checks, and a load balancer that a switch lacks."""

import json

import pytest

from tests.diagnostics.faulty_labs import lab_with, pings, problems, why
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long

GET = "ip netns exec vm1 curl -m 2 http://10.0.9.9/"
THIRD = (
    "ls-add third -- lrp-add r1 r1-third 02:00:00:00:05:01 10.0.5.1/24 -- lsp-add-router-port third third-r1 r1-third "
    "-- lsp-add third vm5 -- set Logical_Switch_Port vm5 external_ids:owner=test"
)


def checked(vip="10.0.9.9:80", mapping="vm3:10.0.1.250", holder="ls-lb-add web"):
    mappings = f"ip_port_mappings:10.0.1.3={mapping}" if mapping else ""
    check = (
        f"""--id=@h create Load_Balancer_Health_Check 'vip="{vip}"' """
        f"""-- set Load_Balancer lb health_check=@h {mappings}"""
    )
    lab = lab_with(f"lb-add lb 10.0.9.9:80 10.0.1.3:80 -- {holder} lb -- {check}")
    lab.wait(30)
    return lab


@pytest.mark.essential(step=2)
@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        ({"vip": "10.0.9.9"}, "nothing is checked"),
        ({"mapping": ""}, "gets no traffic"),
        ({"mapping": "vm3:169.254.169.254"}, "outside the subnet"),
        ({"mapping": "vm3:10.0.1.2"}, "the address of vm1"),
    ],
)
def test_problems_names_a_mistake_in_a_health_check_and_its_fix_brings_the_backend_online(mistake, words):
    lab = checked(**mistake)
    (problem,) = problems(lab)
    assert words in problem["text"] and problem["severity"] == "error"
    type_in(lab, f"node1# {problem['fix']}")
    lab.wait(30)
    assert lab.must("node1", "ovn-sbctl --bare --columns=status list Service_Monitor").strip() == "online"
    assert problems(lab) == [] and lab.sh("node1", GET).status == 0


def test_router_that_has_the_load_balancer_may_be_the_source_of_probes():
    assert problems(checked(mapping="vm3:10.0.1.1", holder="ls-lb-add web lb -- lr-lb-add r1")) == []


@pytest.mark.parametrize(
    ("mapping", "question"),
    [("", "vm1 10.0.9.9 tcp/80"), ("vm3:169.254.169.254", "vm1 10.0.9.9 tcp/80"), ("vm3:10.0.1.2", "vm3 vm1")],
)
def test_why_gives_the_same_sentence_and_fix_as_problems(mapping, question):
    lab = checked(mapping=mapping)
    (problem,) = problems(lab)
    answer = json.loads(lab.sh("node1", f"pyovn why --json {question}").out)
    assert problem["text"].partition(": ")[2] in answer["sentence"] and answer["remedy"] == [problem["fix"]]
    assert not answer["reached"] and "not enough" not in json.dumps(answer), answer
    type_in(lab, f"node1# {problem['fix']}")
    assert pings(lab, "10.0.1.3")


@pytest.mark.parametrize("vip", ["10.0.9.9", "172.16.0.9"])
def test_load_balancer_that_one_switch_of_its_router_lacks_is_reported(vip):
    lab = lab_with(
        f"{THIRD} -- lb-add lb {vip}:80 10.0.2.2:80 -- lr-lb-add r1 lb -- ls-lb-add db lb -- ls-lb-add third lb"
    )
    (problem,) = problems(lab)
    get = GET.replace("10.0.9.9", vip)
    assert "but not to web" in problem["text"] and lab.sh("node1", get).status
    assert why(lab, f"vm1 {vip} tcp/80")["sentence"].endswith("load balancer lb, which switch web does not have")
    type_in(lab, f"node1# {problem['fix']}")
    assert problems(lab) == [] and lab.sh("node1", get).status == 0


@pytest.mark.parametrize(
    "difference",
    [
        "lb-add own 10.0.9.9:80 10.0.1.3:80 -- ls-lb-add web own",
        (
            "lb-add other 10.0.9.8:80 10.0.1.3:80 -- ls-lb-add web other -- set NB_Global . "
            "options:install_ls_lb_from_router=true"
        ),
        "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1",
    ],
    ids=["own load balancer", "taken from the router", "gateway router"],
)
def test_switch_that_reaches_the_vip_another_way_is_not_reported(difference):
    attached = "lb-add lb 10.0.9.9:80 10.0.2.2:80 -- lr-lb-add r1 lb -- ls-lb-add db lb -- ls-lb-add third lb"
    lab = lab_with(f"{THIRD} -- {attached}\n{difference}")
    assert lab.sh("node1", GET).status == 0 and problems(lab) == []
