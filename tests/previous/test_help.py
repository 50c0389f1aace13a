"""Everything in the previous release's `--help` is still accepted, and has a case or a reason why it has none."""

import re

import pytest

from tests.previous import cases, manual
from tests.previous.documented import global_options_in, help_texts, manual_commands, names_in, options_in
from tests.previous.hosts import NEW, OLD, is_before
from tests.previous.uncovered import NAMES, PROGRAMS

ENDING_OPTIONS = {"-h", "--help", "-V", "--version"}
WITHOUT_PARSER = {
    "ovs-tcpdump": "it passes unknown options to tcpdump",
    "pyovn demo": "its error always names the first argument; a case runs it with its option",
}


@pytest.fixture(scope="module")
def hosts(make_host):
    return {release: make_host(release) for release in (OLD, NEW)}


@pytest.fixture(scope="module")
def texts(hosts):
    return {release: help_texts(host) for release, host in hosts.items()}


def test_help_keeps_all_programs_commands_and_options(texts):
    old = {(program, name) for program, text in texts[OLD].items() for name in names_in(text)}
    new = {(program, name) for program, text in texts[NEW].items() for name in names_in(text)}
    print(f"{len(old)} names in {len(texts[OLD])} texts")
    assert {("pyovn", "why"), ("pyovn why", "--nb"), ("ovn-nbctl", "ls-add"), ("ovn-nbctl", "--may-exist")} <= old
    assert not texts[OLD].keys() - texts[NEW].keys()
    assert not old - new


def test_options_are_still_accepted(hosts, texts):
    """A program gets all its options and then an unknown one. It must complain about that one, so it never starts."""
    refusals = []
    for program, text in texts[OLD].items():
        options = sorted(global_options_in(text) - ENDING_OPTIONS)
        if not options or program in WITHOUT_PARSER:
            continue
        # If the help shows no argument, the option is repeated. That is valid whether it takes one or not.
        words = [f"{option}=1" if f"{option}=" in text else f"{option} {option}" for option in options]
        done = hosts[NEW].run(f"{program} {' '.join(words)} --never-an-option")
        if "never-an-option" not in done.stderr.partition("\n")[0]:
            refusals.append(f"{program}: {done.stderr}")
    assert not refusals, "".join(refusals)


def words_given_to(program, commands):
    arguments = [command.partition(f"{program} ")[2] for command in commands]
    return set(re.split(r"[ =]", " ".join(arguments)))


@pytest.mark.parametrize("release", [OLD, NEW], ids=["previous", "checkout"])
def test_each_command_and_long_option_has_a_case_or_a_reason(texts, release):
    """The checkout's help counts too, so that the cases are complete when it becomes the previous release."""
    commands = list(manual.RUNNABLE)
    for case in (*cases.ON_FILES, *cases.ON_SERVERS):
        if release == NEW or not is_before(case.since):
            commands += [command for command, _ in case.steps]

    lines = manual_commands()
    lacking = []
    for program, text in texts[release].items():
        if program in PROGRAMS:
            continue
        names = names_in(text) | options_in(" ".join(words_given_to(program, lines)))
        names -= ENDING_OPTIONS | words_given_to(program, commands)
        lacking += [f"{program} {name}" for name in names if not re.fullmatch(r"-\w", name)]
    print(f"without a case: {sorted(lacking)}")
    assert not [name for name in lacking if not any(re.fullmatch(pattern, name) for pattern in NAMES)]
