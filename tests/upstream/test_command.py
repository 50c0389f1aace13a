"""The command that runs upstream's suites, on a small imitation of a built tree."""

from pathlib import Path

import pytest

from tests import leftovers
from tests.upstream import catalog, module, sandbox
from tests.upstream.__main__ import main
from tests.upstream.results import Outcome, Results, expected_failures
from tests.waiting import eventually

SUITE = """
at_help_all="1;learn.at:1;works -- ovn_monitor_all=yes;;
2;learn.at:1;works -- ovn_monitor_all=no;;
3;learn.at:5;differs twice;;
4;learn.at:9;uses no switch;;
5;learn.at:9;uses no switch;;
6;bfd.at:1;hangs;;
7;bfd.at:5;differs and hangs;;
"
at_groups_all=
. ./atlocal
PATH=${1#*=}:$PATH at_check_line_file=line at_status_file=status
$at_traceon
case $3 in
2) ovs-vswitchd && test "$(ls /sys/class/net/lo)" && test -z "$(ip route)" || exit;;
3) at_fn_check_skip 99 tests/learn.at:6; echo learn.at:7 >line; at_fn_log_failure;;
6) OVS_RUNDIR=$abs_srcdir setsid sleep 100 & sleep 100;;
7) echo bfd.at:6 >line; at_fn_log_failure; sleep 100;;
esac
echo "  $3: title ok"
"""


def write_files(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)


@pytest.fixture
def command(tmp_path):
    if sandbox.lack():
        pytest.skip(sandbox.lack())
    files = {"tests/testsuite": SUITE, "tests/atconfig": f"abs_srcdir={tmp_path}/tests", "expected.toml": ""}
    files |= dict.fromkeys(
        ("tests/atlocal", "tests/testpki-cacert.pem", "vswitchd/ovs-vswitchd", "bin/ovs-vswitchd"), "#!/bin/sh\n"
    )
    files["bin/pyovn"] = "#!/bin/sh\necho commit 1234"
    write_files(tmp_path, files)
    places = {"ovs": "", "programs": "bin", "results": "results", "expected": "expected.toml"}
    return lambda *arguments: main(
        [*(f"--{option}={tmp_path / place}" for option, place in places.items()), *arguments]
    )


def expect(folder, *titles):
    names = [f"learn.at: {title}" for title in titles]
    (folder / "expected.toml").write_text(f'[[failures]]\nclass = "internals"\nreason = "A log line."\ntests = {names}')


def test_one_variant_runs_and_goes_on_after_a_mismatch(command, tmp_path):
    assert command("learn.at") == 1
    found = [
        (result.number, result.outcome, result.mismatches) for result in Results(tmp_path / "results").latest.values()
    ]
    assert found == [
        (2, Outcome.PASSED, []),
        (3, Outcome.FAILED, ["learn.at:6", "learn.at:7"]),
        (4, Outcome.UNRELATED, []),
        (5, Outcome.UNRELATED, []),
    ]


def test_only_the_expected_failures_may_fail_and_they_must(command, tmp_path, capsys):
    expect(tmp_path, "differs twice")
    assert command("learn.at") == 0
    assert "| `learn.at` | 1 / 2 | 1 |" in capsys.readouterr().out
    expect(tmp_path, "differs twice", "works")
    assert command("learn.at") == 1
    assert "unexpectedly passed: learn.at: works" in capsys.readouterr().out


def test_a_run_resumes_and_repeats_only_what_is_asked(command, tmp_path):
    command("learn.at:2")
    command("learn.at")
    command("learn.at", "--again=unexpected")
    journal = (tmp_path / "results/results.jsonl").read_text()
    assert (journal.count("works"), journal.count("differs twice")) == (1, 2)


def test_a_third_leaves_out_expected_failures_and_depends_only_on_its_seed(command, tmp_path):
    expect(tmp_path, "differs twice")
    assert command("learn.at", "--third=7") == command("learn.at", "--third=7") == 0
    (name,) = Results(tmp_path / "results").latest
    assert "differs twice" not in name


def test_a_test_that_hangs_is_ended_with_its_daemons(command, tmp_path):
    assert command("bfd.at:6", "--limit=0.5") == 1
    assert Results(tmp_path / "results").latest["bfd.at: hangs"].outcome is Outcome.TIMED_OUT
    eventually(lambda: not list(leftovers.daemons(tmp_path)))


def test_a_test_that_hangs_after_a_mismatch_is_ended_before_the_limit(command, tmp_path):
    assert command("bfd.at:7", "--patience=0") == 1
    assert Results(tmp_path / "results").latest["bfd.at: differs and hangs"].outcome is Outcome.FAILED


def test_files_without_a_built_tree_are_skipped_with_the_reason(tmp_path, capsys):
    assert main([f"--ovs={tmp_path}", f"--results={tmp_path}", "learn.at", "ovn.at"]) == 0
    assert capsys.readouterr().out.splitlines() == [
        f"learn.at: skipped, because {Path(tmp_path, 'vswitchd/ovs-vswitchd')} does not exist",
        "ovn.at: skipped, because no built tree of OVN was given",
    ]


def test_the_expected_failures_are_in_files_that_run():
    assert {name.partition(":")[0] for name in expected_failures()} <= set(catalog.FILES)


KMOD_SUITE = """
at_help_all="1;system-traffic.at:1;on the module;;
2;system-traffic.at:5;on eBPF;;
"
at_groups_all=
PATH=${1#*=}:$PATH
export OVS_LOGDIR=$PWD/suite.dir/$3
mkdir -p $OVS_LOGDIR
modprobe no-such-module && ovs-vswitchd && grep -q ct_clear $OVS_LOGDIR/ovs-vswitchd.log || exit
case $3 in
1) echo "datapath provider: Linux's openvswitch module";;
2) echo "datapath provider: eBPF (the kernel has no openvswitch module)";;
esac >>$OVS_LOGDIR/ovs-vswitchd.log
echo "  $3: title ok"
"""


def test_a_test_of_the_module_counts_only_if_the_switch_chose_it(command, tmp_path, monkeypatch, capsys):
    write_files(tmp_path, {"tests/system-kmod-testsuite": KMOD_SUITE})
    monkeypatch.setattr(module, "load", lambda: False)
    assert command("kmod/system-traffic.at") == 0
    assert "skipped, because the openvswitch module" in capsys.readouterr().out
    monkeypatch.setattr(module, "load", lambda: True)
    assert command("kmod/system-traffic.at") == 0
    assert {name: result.outcome for name, result in Results(tmp_path / "results").latest.items()} == {
        "kmod/system-traffic.at: on the module": Outcome.PASSED,
        "kmod/system-traffic.at: on eBPF": Outcome.UNRELATED,
    }


def test_a_sample_runs_again_with_monitor_all(tmp_path):
    index = [f"{n};ovn.at:1;test {n // 2} -- ovn_monitor_all={'yes' if n % 2 else 'no'};;" for n in range(640)]
    write_files(tmp_path, {"tests/testsuite": "\n".join(index)})
    sample = catalog.cases(catalog.Trees(tmp_path, tmp_path), catalog.FILES["monitor-all/ovn.at"])
    assert 10 <= len(sample) <= 30 and all(case.number % 2 for case in sample)


OLDER_SUITE = """
at_help_all="1;ovn.at:1;reads a table that has moved;;
2;ovn.at:5;fails with both;;
3;ovn.at:9;fails once more with ours;;
"
at_groups_all=
. ./atlocal
PATH=${1#*=}:$PATH at_status_file=status
$at_traceon
controller=$(ovn-controller)
case $3 in
1) set -- table=43 "resubmit(,39)" 1; test "${1#*=} ${2#*,}" = "49 44)" || exit;;
2) at_fn_check_skip 99 ovn.at:6;;
3) at_fn_check_skip 99 ovn.at:10; test $controller = theirs || at_fn_check_skip 99 ovn.at:11;;
esac
echo "  $3: title ok"
"""


def test_in_an_older_tree_a_check_may_fail_only_if_it_fails_with_upstreams_controller(command, tmp_path, capsys):
    files = {
        "tests/testsuite": OLDER_SUITE,
        "config.h": '#define PACKAGE_VERSION "24.03.6"',
        "controller/lflow.h": "#define OFTABLE_REMOTE_OUTPUT 39\n#define OFTABLE_LOG_EGRESS_PIPELINE 42",
        "bin/ovn-controller": "#!/bin/sh\necho ours",
        "peer/bin/ovn-controller": "#!/bin/sh\necho theirs",
    }
    write_files(tmp_path, files)
    older = (f"--ovn={tmp_path}", f"--peer={tmp_path}/peer")
    assert command(*older, "ovn.at:1,2") == 0
    assert "| All | 1 / 2 | 1 |" in capsys.readouterr().out
    assert command(*older, "ovn.at") == 1
    assert "fails only with pyovn: ovn.at: fails once more with ours" in capsys.readouterr().out
