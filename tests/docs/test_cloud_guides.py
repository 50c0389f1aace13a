"""The pages about clouds, on the recorded databases of a real Neutron and a real ovn-kubernetes.

The clouds' own software does not run here, so the tests write the rows that it would write. The printed `openstack` and
`kubectl` commands run in tests/clouds/.
"""

import gzip
from configparser import ConfigParser
from types import SimpleNamespace

import pytest

from pyovn.samples import SAMPLES
from tests.clouds.openstack import services
from tests.clouds.ovn import CENTRAL
from tests.docs.pages import blocks
from tests.docs.reader import Reader
from tests.docs.steps import play
from tests.lab.copies import copy_of, passes

pytestmark = pytest.mark.long

OPENSTACK = "docs/guides/openstack.md"
KUBERNETES = "docs/guides/kubernetes.md"
NEUTRON = "docs/guides/neutron.md"
NEUTRON_DATABASES = SAMPLES["openstack"]
NODES_DATABASES = SAMPLES["kubernetes"]
H1 = "h1.cloud.test"
H3 = "h3.cloud.test"
DB1 = "bca06973-b3b6-4be4-b2fe-8eda8e12e3d0"
APP1 = "3edf90c3-d329-4d7e-a7bb-229a8d0b3e85"
METADATA_PORT = "35505a9f-1ada-4209-ab06-7a5ac95bf700"
WEB_GROUP = "pg_03a23e0c_e79a_44f0_ad77_e50947c1dfb8"


@pytest.fixture
def reader(tmp_path):
    """A reader at a running copy of the OpenStack, whose hosts reach both databases."""
    net = copy_of(NEUTRON_DATABASES)
    for name in ("web1", "web3", "app1", "db1"):
        net.find(name)
    return Reader(net, tmp_path)


def set_on_host(net, host, setting):
    net.must(host, f"ovs-vsctl set Open_vSwitch . external_ids:{setting}")
    net.sync()


@pytest.mark.essential
def test_each_fault_of_the_openstack_guide_is_found_and_repaired(reader):
    net = reader.net
    options = net.nbctl("get", "Logical_Switch_Port", DB1, "dhcpv4_options").strip()
    of_subnet = net.nbctl("--bare", "--columns=_uuid", "find", "DHCP_Options", "cidr=10.0.2.0/24").split()
    settings = {row: net.nbctl("get", "DHCP_Options", row, "options").strip() for row in of_subnet}
    for row in of_subnet:
        net.nbctl("clear", "DHCP_Options", row, "options")
    net.nbctl("--wait=hv", "clear", "Logical_Switch_Port", DB1, "dhcpv4_options")
    play(reader, OPENSTACK, "An instance gets no address")
    for row in of_subnet:
        net.nbctl("set", "DHCP_Options", row, f"options={settings[row]}")
    net.nbctl("--wait=hv", "lsp-set-dhcpv4-options", DB1, options)
    net.must(H3, "pyovn why --probe db1 dhcp")

    play(reader, OPENSTACK, "An instance gets no metadata")
    interface = f"type=internal external_ids:iface-id={METADATA_PORT}"
    net.must(H1, f"ovs-vsctl add-port br-int proxy -- set Interface proxy {interface}; ip link set proxy up")
    net.must(H1, "pyovn why web1 metadata")

    set_on_host(net, H1, "ovn-bridge-mappings=pubilc:br-ex")
    assert not passes(net, "internet", "172.24.4.148", "tcp/80")
    play(reader, OPENSTACK, "A floating IP does not answer")
    assert passes(net, "internet", "172.24.4.148", "tcp/80")

    assert not passes(net, "app1", "10.0.2.220", "tcp/5432")
    play(reader, OPENSTACK, "A port is blocked")
    net.nbctl(*f"--wait=hv --id=@p get Logical_Switch_Port {APP1} -- add Port_Group {WEB_GROUP} ports @p".split())

    net.cable(H3, "mtu=1450")
    play(reader, OPENSTACK, "Large packets hang")
    net.cable(H3, "mtu=0")

    set_on_host(net, H3, "hostname=h3")
    assert not passes(net, "app1", "10.0.2.220", "tcp/5432")
    play(reader, OPENSTACK, "Everything on one host fails", "Check the result")
    assert passes(net, "app1", "10.0.2.220", "tcp/5432")


def test_pages_about_the_healthy_openstack_show_real_output(reader):
    play(reader, "docs/guides/diagnose.md", "Take a copy", "Look around", "Ask a first question")
    play(reader, "docs/reference/clouds.md")
    play(reader, NEUTRON, "Check the result")


def test_guide_to_copies_shows_real_output(tmp_path):
    play(Reader(copy_of(NEUTRON_DATABASES), tmp_path), "docs/guides/cloud-copy.md")
    assert DB1 in (tmp_path / "repaired.db").read_text()


def test_readme_shows_a_real_failover(tmp_path):
    play(Reader(copy_of(NEUTRON_DATABASES), tmp_path), "README.md", "Rehearse in a copy")


def collect(directory):
    """Write the nodes' databases under the names that the manual's script gives them."""
    directory.mkdir()
    for node in ("n1", "n2"):
        for database in ("nb", "sb"):
            recorded = NODES_DATABASES / f"{node}-ovn{database}_db.db.gz"
            (directory / f"ovnkube-node-{node}_{database}db").write_bytes(gzip.decompress(recorded.read_bytes()))


def test_pages_about_kubernetes_show_real_output(tmp_path):
    collect(tmp_path / "zones")
    net = copy_of(f"{NODES_DATABASES}#n1-ovn")
    net.find("shop/client-n1")
    net.stop("n1", "ovn-controller")
    reader = Reader(net, tmp_path)
    play(
        reader,
        KUBERNETES,
        "A pod gets no address",
        "A pod reaches no metadata or DNS server",
        "A Service does not answer",
        "A port is blocked",
        "Large packets hang",
        "Everything on one node fails",
        "Check the result",
    )
    play(reader, "docs/reference/database-files.md", "A path through two zones", "When a zone is missing")


def settings_in(text):
    config = ConfigParser(interpolation=None, default_section="")
    config.read_string(text)
    return {(section, key, value) for section in config.sections() for key, value in config.items(section)}


@pytest.mark.parametrize(
    ("heading", "write", "file"),
    [("Configure Neutron", services.configure, "neutron.conf"), ("Serve metadata", services.start_agent, "agent.conf")],
)
def test_neutron_guide_has_the_settings_with_which_neutron_is_tested(tmp_path, heading, write, file):
    write(SimpleNamespace(directory=tmp_path, name="host", hostname="host", start=lambda *_: None))
    tested = (tmp_path / file).read_text()
    tested = tested.replace(CENTRAL, "192.0.2.1").replace(f"{tmp_path}/run", "/var/run/openvswitch")
    (shown,) = blocks(NEUTRON, heading, language="ini")
    assert settings_in(shown) <= settings_in(tested)
