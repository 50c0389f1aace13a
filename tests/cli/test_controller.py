"""The settings that the ovn-controller daemon reads from its host: the TLS identity and the chassis name override."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from pyovn.cli.options import Options
from pyovn.core.tls_settings import TlsSettings
from pyovn.daemons.ovn_controller import identity, interests, overriding_name
from pyovn.daemons.real.program import Process
from pyovn.ovsdb.change import Change
from pyovn.query import Engine
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.schemas import vswitch

GIVEN = TlsSettings(private_key="k", certificate="c", ca_cert="a", ssl_protocols="TLSv1.3")
KEPT = {"private_key": "key", "certificate": "cert", "ca_cert": "ca"}


@pytest.mark.parametrize(
    ("columns", "expected"),
    [
        (None, GIVEN),
        (KEPT, TlsSettings("key", "cert", "ca", ssl_protocols="TLSv1.3")),
        ({**KEPT, "bootstrap_ca_cert": True}, TlsSettings("key", "cert", "", "ca", ssl_protocols="TLSv1.3")),
    ],
)
def test_ssl_row_overrides_the_command_line(columns: dict[str, Any] | None, expected: TlsSettings) -> None:
    db = Engine()
    if columns is not None:
        db.feed([Change(vswitch.SSL, "ssl", None, vswitch.SSL("ssl", **columns))])
    assert identity(db, GIVEN, TlsSettings("old")) == expected


def test_tls_settings_stay_in_use_after_the_ssl_row_is_deleted() -> None:
    assert identity(Engine(), TlsSettings(), GIVEN) == GIVEN


def test_ssl_table_is_monitored() -> None:
    assert vswitch.SSL in interests()


def test_system_id_override_file_sets_the_chassis_name(tmp_path: Path) -> None:
    loop = Loop()
    process = Process("ovn-controller", Options({}), {"OVN_SYSCONFDIR": str(tmp_path)}, Network(loop, ""), None)
    loop.close()
    assert overriding_name(process) == ""
    (tmp_path / "system-id-override").write_text("hv7\n")
    assert overriding_name(process) == "hv7"
