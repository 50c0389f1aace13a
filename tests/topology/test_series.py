"""After any series of files and changes by hand, the database equals a fresh application of the last file."""

from copy import deepcopy
from itertools import count

import pytest

from pyovn.ovsdb.row import values_of
from pyovn.schemas import nb
from pyovn.topology.formats import written
from tests.topology.bed import COMPANY, Bed, file_of
from tests.topology.random_files import GROUPS, ROUTERS, SWITCHES, VMS, Files

ROUNDS = 6
OTHER_FILE = (
    COMPANY.replace("public", "uplink").replace("avoid_dead_hosts", "debug_drop_domain_id").replace('true"]', '1"]')
)
OTHERS_ROWS = (
    "ls-add theirs -- lsp-add theirs t1 -- acl-add theirs to-lport 5 'tcp.dst == 23' drop",
    "create DHCP_Options cidr=10.1.0.0/24",
    "create Logical_Switch name=neutron-1 external_ids:neutron\\\\:revision_number=1",
    "lb-add theirs 203.0.113.80:80 10.1.0.2:80",
)


def changes_by_hand(random, numbers):
    """Changes to the file's rows, and rows of others that come to sit among them. Many fail, which does no harm."""
    vm, switch, router, group = (random.choice(tuple(names)) for names in (VMS, SWITCHES, ROUTERS, GROUPS))
    number = next(numbers)
    return [
        f"lsp-del {vm}",
        f"lsp-set-addresses {vm} '02:99:00:00:00:01 10.1.0.99'",
        f"lsp-set-port-security {vm}",
        f"lsp-set-dhcpv4-options {vm}",
        f"set Logical_Switch_Port {vm} enabled=false options:requested-chassis=x external_ids:note=y",
        f"--id=@p get Logical_Switch_Port {vm} -- add Port_Group {group} ports @p",
        f"--id=@p get Logical_Switch_Port {vm} -- remove Logical_Switch {switch} ports @p "
        "-- add Logical_Switch s1 ports @p",
        f"set Logical_Switch_Port {vm} name=renamed{number}",
        f"set DHCP_Options {vm} options:lease_time=1",
        f"acl-del {group}",
        f"pg-del {group}",
        f"ls-del {random.choice(SWITCHES[1:])}",
        f"lr-del {router}",
        f"lr-nat-del {router}",
        f"lr-route-del {router}",
        f"clear Logical_Router_Port {router}-public gateway_chassis",
        f"clear Logical_Switch {switch} dns_records load_balancer qos_rules",
        "set Load_Balancer lb vips:1.1.1.1=2.2.2.2",
        "set Logical_Switch_Port public-wire tag_request=99",
        f"lsp-add s1 container{number} -- set Logical_Switch_Port container{number} external_ids:cni-network=n "
        f"'addresses=\"02:77:00:00:00:{number:02x} 10.1.0.{random.randrange(2, 9)}\"'",
        f"acl-add s1 from-lport {number} udp drop",
        "--may-exist ls-lb-add s1 theirs",
    ]


def is_own(row):
    return file_of(row) == "net" or isinstance(row, nb.LoadBalancerGroup)


def with_assigned_addresses(content, bed):
    """The same file, with the addresses that its ports have in the database."""
    pinned = deepcopy(content)
    for name, vm in pinned["vm"].items():
        vm["mac"], *vm["address"] = bed.port(name).addresses[0].split()
    ports = {row.name: row for row in bed.rows(nb.LogicalRouterPort).values()}
    for name, router in pinned["router"].items():
        router["port"] = {"public": {"mac": ports[f"{name}-public"].mac}}
        for switch in router["switches"]:
            port = ports[f"{name}-{switch}"]
            addresses = sorted((text.partition("/")[0] for text in port.networks), key=lambda text: ":" in text)
            router["port"][switch] = {"address": addresses, "mac": port.mac}
    return pinned


def rows_of_others(bed):
    rows = bed.rows().items()
    return {uuid: values_of(row) for uuid, row in rows if not is_own(row) and not isinstance(row, nb.NBGlobal)}


def check_vms_stay(earlier, content, before, bed):
    """A VM whose keys and subnets are the same keeps its row and its addresses."""
    for name, vm in content["vm"].items():
        old = earlier.get("vm", {}).get(name, {})
        if name not in before or any(old.get(key) != vm.get(key) for key in ("switch", "address", "mac")):
            continue
        switches = (each["switch"][vm["switch"]] for each in (earlier, content))
        if len({(*switch["subnet"], switch.get("ipv6")) for switch in switches}) == 1:
            assert (bed.port(name).uuid, bed.port(name).addresses) == before[name]


def check_addresses_are_unique(bed):
    for switch in bed.rows(nb.LogicalSwitch).values():
        ports = [bed.rows(nb.LogicalSwitchPort)[uuid] for uuid in switch.ports]
        words = [word for port in ports if is_own(port) and not port.type for word in port.addresses[0].split()]
        assert len(words) == len(set(words))


@pytest.mark.parametrize("seed", [0, 1, 2, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(3, 60))])
def test_result_equals_a_fresh_application_and_the_rows_of_others_are_untouched(seed):
    files = Files(seed)
    numbers = count(1)
    bed = Bed(*OTHERS_ROWS)
    bed.apply(OTHER_FILE)
    earlier = {}
    ports = {}
    for _ in range(ROUNDS):
        content = files.edit()
        text = written(content, as_yaml=files.random.random() < 0.3)
        others = rows_of_others(bed)
        bed.apply(text)
        assert rows_of_others(bed) == others
        check_vms_stay(earlier, content, ports, bed)
        check_addresses_are_unique(bed)

        last_commit = bed.database.last_transaction_id
        assert bed.try_apply(text, "--diff").status == 0
        assert bed.apply(text).endswith("No changes.\n") and bed.database.last_transaction_id == last_commit

        fresh = Bed()
        fresh.apply(written(with_assigned_addresses(content, bed), as_yaml=False))
        assert bed.contents(is_own) == fresh.contents(is_own)
        options = bed.nbctl("get NB_Global . options")
        assert ("ignore_lsp_down" in options, "debug_drop_domain_id" in options) == ("ignore_lsp_down" in text, True)

        earlier = content
        ports = {name: (bed.port(name).uuid, bed.port(name).addresses) for name in content["vm"]}
        for _ in range(files.random.randrange(5)):
            bed.try_nbctl(files.random.choice(changes_by_hand(files.random, numbers)))
        present = {(row.name, uuid) for uuid, row in bed.rows(nb.LogicalSwitchPort).items()}
        ports = {name: port for name, port in ports.items() if (name, port[0]) in present}


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 60))])
def test_export_of_an_applied_file_has_all_its_parts_and_makes_the_same_rows(seed):
    content = Files(seed).edit() | {"commands": []}
    bed = Bed()
    bed.apply(written(content, as_yaml=False))
    text = bed.export(*(["--yaml"] if seed % 2 else []))
    assert bed.try_apply(text, "--diff").status == 0
    fresh = Bed()
    fresh.apply(text)
    assert fresh.contents() == bed.contents()
    assert all(name in text for kind in ("switch", "router", "vm", "group") for name in content[kind])
