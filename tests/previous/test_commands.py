"""The previous release's commands keep their exit statuses and JSON keys, on database files and on servers."""

import re
import shutil

import pytest

from tests.docs.pages import ROOT
from tests.previous import cases, manual
from tests.previous.comparison import compare
from tests.previous.corrections import CORRECTIONS
from tests.previous.hosts import NEW, OLD, is_before, old_file

READS_FILES = re.compile(r"pyovn (why|check|outside|problems|preview|graph)\b")


@pytest.fixture(scope="module")
def old_server(make_host):
    host = make_host(OLD)
    host.build_network()
    host.must("ovs-pki --dir=pki init && ovs-pki --dir=pki req+sign client")
    (host.home / "docs").mkdir()
    (host.home / "docs/example.toml").write_text(old_file("docs/example.toml"))
    shutil.copytree(host.home, host.folder / "inputs")
    return host


@pytest.fixture(scope="module")
def files(make_host, old_server):
    """A host of each release, without daemons. Both have the files that the previous release has written."""
    hosts = make_host(OLD), make_host(NEW)
    for host in hosts:
        shutil.copytree(old_server.folder / "inputs", host.home, dirs_exist_ok=True)
    return hosts


@pytest.fixture(scope="module")
def servers(make_host, old_server):
    """A host of each release, whose daemons run the same network."""
    new_server = make_host(NEW)
    shutil.copytree(old_server.folder / "inputs", new_server.home, dirs_exist_ok=True)
    new_server.build_network()
    return old_server, new_server


def compare_case(hosts, case):
    if is_before(case.since):
        # Run it with the checkout alone, so that the case is right when this release becomes the previous one.
        results = (hosts[1].run(command) for command, _ in case.steps)
    else:
        results = (compare(hosts, command) for command, _ in case.steps)
    for (command, status), done in zip(case.steps, results, strict=True):
        assert done.returncode == status, f"{command}\n{done.stdout}{done.stderr}"


def assert_mostly_answered(results):
    """Two releases also agree if both refuse a command, as for a name that the network lacks."""
    refusals = [done.stderr for done in results if done.returncode and not done.stdout]
    print(*refusals, sep="")
    assert len(refusals) < len(results) / 3


def test_questions_of_the_manual_on_files(files):
    results = []
    for line in filter(READS_FILES.match, manual.QUESTIONS):
        command = line if "--nb" in line else READS_FILES.sub(rf"\g<0> {cases.FILES}", line)
        results.append(compare(files, command))
    assert_mostly_answered(results)


def test_questions_of_the_manual_on_servers(servers):
    commands = dict.fromkeys(re.sub(r" --[ns]b=\S+", "", line) for line in manual.QUESTIONS)
    # Without --dry-run, a change that passes its check would be committed.
    commands = [command.replace("ovn-nbctl --check", "ovn-nbctl --dry-run --check") for command in commands]
    assert_mostly_answered([compare(servers, command) for command in commands])


def test_changes_of_the_manual(make_host):
    hosts = make_host(OLD), make_host(NEW)
    for host in hosts:
        host.must("ovn-ctl --no-monitor start_northd")
        host.must("ovn-nbctl ls-add db -- lsp-add db db1 -- lsp-add db db2")
    assert_mostly_answered([compare(hosts, command) for command in manual.CHANGES])


@pytest.mark.parametrize("case", cases.ON_FILES, ids=lambda case: case.name)
def test_on_files(files, case):
    compare_case(files, case)


@pytest.mark.parametrize("case", cases.ON_SERVERS, ids=lambda case: case.name)
def test_on_servers(servers, case):
    compare_case(servers, case)


@pytest.mark.usefixtures("make_host")
def test_changelog_announces_each_correction():
    changelog = (ROOT / "CHANGELOG.md").read_text()
    for correction in CORRECTIONS:
        later_sections = changelog.partition(f"\n## {correction.release} ")[0]
        assert correction.changelog in later_sections, correction.reason
