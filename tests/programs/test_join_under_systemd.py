"""`ovn-ctl join` on a host whose ovn-controller has a unit. systemd and the other programs are stubs."""

import pytest

from pyovn.cli.services.units import options_in
from pyovn.programs import ovn_ctl
from pyovn.services import commands, service, systemd

OLD = "--ovn-controller-system-id=old"
NEW = "--ovn-controller-system-id=new"


@pytest.mark.parametrize(
    ("before", "others"),
    [
        ("", []),
        (f'OVN_CTL_OPTS="{OLD}"\n', []),
        (f'OVN_CTL_OPTS="--rotate=1M \\\n {OLD} -- -vdbg"\n', ["--rotate=1M", "--", "-vdbg"]),
    ],
)
def test_join_with_a_new_chassis_name_updates_the_unit_options_and_starts_the_unit(
    tmp_path, monkeypatch, before, others
):
    file = tmp_path / "ovn-host"
    started = []
    if before:
        file.write_text(before)
    monkeypatch.setattr(systemd, "options_file", lambda _: str(file))
    monkeypatch.setattr(systemd, "_unit_for", lambda *_: "ovn-controller")
    monkeypatch.setattr(systemd, "_show", lambda *_: "active")
    monkeypatch.setattr(systemd, "_systemctl", lambda verb, *_: verb == "start" and started.append("in its unit"))
    monkeypatch.setattr(service, "start", lambda *_: started.append("outside systemd"))
    monkeypatch.setattr(service, "pid_of", lambda _: len(started))
    for module, name in ((commands, "run"), (ovn_ctl, "vsctl"), (ovn_ctl, "external_id")):
        monkeypatch.setattr(module, name, lambda *_: "")
    env = {
        f"{project}_{kind}DIR": str(tmp_path) for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")
    }

    assert ovn_ctl.run(["join", NEW, "--encap-ip=127.0.0.1", "--timeout=0"], env) == 0

    assert started == ["in its unit"]
    assert options_in(file.read_text(), "ovn-host") == [NEW, *others]
    assert OLD not in file.read_text()


@pytest.mark.parametrize(
    "old",
    [
        "--system-id=old",
        "--external-id=system-id=old",
        "--external-id=ovn-remote=tcp:192.0.2.1:6642",
        "--external-id=ovn-encap-ip=::1",
    ],
)
def test_join_removes_the_options_of_the_switch_that_would_undo_it_at_the_next_boot(tmp_path, monkeypatch, old):
    (file := tmp_path / "openvswitch-switch").write_text(
        f'OVS_CTL_OPTS="{old} --rotate=1M --external-id=ovn-remote-probe-interval=1"\n'
    )
    monkeypatch.setattr(systemd, "options_file", lambda group: str(tmp_path / group))
    monkeypatch.setattr(systemd, "_unit_for", lambda daemon, _: daemon.name)
    monkeypatch.setattr(systemd, "_show", lambda *_: "active")
    for module, name in ((commands, "run"), (ovn_ctl, "vsctl"), (ovn_ctl, "external_id"), (ovn_ctl, "start")):
        monkeypatch.setattr(module, name, lambda *_: "")
    env = {
        f"{project}_{kind}DIR": str(tmp_path) for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")
    }

    assert ovn_ctl.run(["join", NEW, "--encap-ip=127.0.0.1", "--timeout=0"], env) == 0

    assert options_in(file.read_text(), "openvswitch-switch") == [
        "--rotate=1M",
        "--external-id=ovn-remote-probe-interval=1",
    ]
