"""The pages about clouds, on the recorded databases of a real Neutron and a real ovn-kubernetes.

Each example runs on the sample that the page names, with only the steps that the page shows. The printed `openstack`
and `kubectl` commands run in tests/clouds/.
"""

import re
from configparser import ConfigParser
from types import SimpleNamespace

import pytest

from pyovn.lab.prompt import Prompt
from pyovn.samples import SAMPLES
from tests.clouds.openstack import services
from tests.clouds.ovn import CENTRAL
from tests.docs.pages import ROOT, blocks
from tests.docs.reader import Reader, on_own_machine
from tests.docs.steps import LAB_PROMPT, play, steps
from tests.lab.copies import copy_of, passes

pytestmark = pytest.mark.long

OPENSTACK = "docs/guides/openstack.md"
KUBERNETES = "docs/guides/kubernetes.md"
NEUTRON = "docs/guides/neutron.md"
NEUTRON_DATABASES = SAMPLES["openstack"]
NODES_DATABASES = SAMPLES["kubernetes"]
BROKEN_DATABASES = SAMPLES["broken-openstack"]
DB1 = "bca06973-b3b6-4be4-b2fe-8eda8e12e3d0"
WAITED = re.compile(r"^note: .* have passed while the lab waited .*\n", re.M)


@pytest.mark.essential
def test_openstack_guide_can_be_pasted_into_the_lab_of_its_sample():
    prompt = Prompt(copy_of(BROKEN_DATABASES), None)

    def paste(step):
        outcome = prompt.run(f"lab> {step.command}" if step.host == LAB_PROMPT else f"{step.host}# {step.command}")
        return WAITED.sub("", outcome.err) + outcome.out

    play(paste, OPENSTACK)
    assert passes(prompt.cloud, "internet", "172.24.4.148", "tcp/80")


@pytest.mark.essential
@pytest.mark.parametrize(
    "heading", ["An instance gets no address", "A floating IP does not answer", "A port is blocked"]
)
def test_files_of_the_sample_give_the_first_answers_of_the_openstack_guide(tmp_path, heading):
    step = steps(OPENSTACK, heading)[0]
    step.check(on_own_machine(tmp_path, f"{step.command} --sample=broken-openstack").stdout)


def test_packets_confirm_the_faults_of_the_sample():
    net = copy_of(BROKEN_DATABASES)
    assert passes(net, "web1", "10.0.2.220", "tcp/5432")
    assert not passes(net, "app1", "10.0.2.220", "tcp/5432")
    assert not passes(net, "internet", "172.24.4.148", "tcp/80")
    assert net.sh("h3.cloud.test", "pyovn why --probe db1 dhcp").status == 1


def test_pages_about_the_healthy_openstack_show_real_output(tmp_path):
    reader = Reader(copy_of(NEUTRON_DATABASES), tmp_path)
    play(reader, "docs/guides/diagnose.md", "Take a copy", "Look around")
    play(reader, "docs/reference/clouds.md")
    # That page is about a cloud whose instances run.
    reader.net.find("web1")
    reader.net.find("db1")
    play(reader, NEUTRON, "Check the result")


def test_guide_to_copies_shows_real_output(tmp_path):
    play(Reader(copy_of(NEUTRON_DATABASES), tmp_path), "docs/guides/cloud-copy.md")
    assert DB1 in (tmp_path / "repaired.db").read_text()


@pytest.mark.essential
def test_pages_about_kubernetes_show_real_output(tmp_path):
    copying = 'cp -r "$(pyovn sample kubernetes)" zones'
    assert f"`{copying}`" in (ROOT / KUBERNETES).read_text()
    assert on_own_machine(tmp_path, copying).returncode == 0
    reader = Reader(copy_of(f"{tmp_path}/zones#n1"), tmp_path)
    play(
        reader,
        KUBERNETES,
        "A pod gets no address",
        "A Service does not answer",
        "A port is blocked",
        "Large packets hang",
        "Everything on one node fails",
        "Check the result",
    )
    play(reader, "docs/guides/diagnose.md", "Several zones")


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
