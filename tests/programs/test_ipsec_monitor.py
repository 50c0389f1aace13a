"""ovs-monitor-ipsec without strongSwan: the configuration that it writes, and the settings that it rejects.
tests/kernels/uplinks.sh tests packets.
"""

import pytest

from pyovn.programs.ovs_monitor_ipsec import main
from pyovn.runtime.strongswan import StrongSwan
from pyovn.schemas.vswitch import Interface
from pyovn.vswitch.ipsec.swanctl_conf import PREFIX, configuration
from pyovn.vswitch.ipsec.tunnels import Pem, tunnel_of

OTHER = {"certificate": "mine", "private_key": "key", "ca_cert": "ca"}
FILES = {
    "mine": Pem("MINE", "host1"),
    "key": Pem("KEY"),
    "ca": Pem("CA"),
    "theirs": Pem("THEIRS", "host2"),
    "any": Pem("ANY", "*.org"),
}
TEXT = 'x"\n}\ninclude /etc/*\n# $(y) \\'


def read(name):
    if name not in FILES:
        raise ValueError(f"{name}: No such file or directory")
    return FILES[name]


def tunnel(kind="geneve", other=OTHER, name="tun", **options):
    return tunnel_of(
        Interface("uuid", name=name, type=kind, options={"remote_ip": "192.0.2.2", **options}), other, read
    )


def written(*tunnels, mark=""):
    return configuration(tunnels, mark).files[f"conf.d/{PREFIX}tunnels.conf"]


def test_only_tunnels_with_credentials_are_encrypted():
    assert tunnel() is None and tunnel("patch", psk="x") is None
    assert tunnel(psk="x").credentials.psk == "x"


@pytest.mark.parametrize(
    ("kind", "options", "selector"),
    [
        ("geneve", {}, "udp/6081"),
        ("vxlan", {}, "udp/4789"),
        ("vxlan", {"dst_port": "8472"}, "udp/8472"),
        ("erspan", {}, "gre"),
    ],
)
def test_ipsec_traffic_selectors_match_the_protocol_and_port_of_the_tunnel(kind, options, selector):
    text = written(tunnel(kind, psk="x", **options))
    assert f"local_ts = dynamic[{selector}]" in text and f"remote_ts = dynamic[{selector}]" in text


def test_peer_is_authenticated_by_remote_name_with_the_ca_or_by_remote_cert():
    for options, files in (({"remote_name": "host2"}, "x509ca CA"), ({"remote_cert": "theirs"}, "x509 THEIRS")):
        made = configuration([tunnel(**options, ipsec_forceencaps="yes")])
        copies = {f"{path.partition('/')[0]} {text}" for path, text in made.files.items() if path.endswith(".pem")}
        assert copies == {"private KEY", "x509 MINE", files}
        assert all(line in "".join(made.files.values()) for line in ("id = @host1\n", "id = @host2\n", "encap = yes\n"))


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"psk": ""}, "it needs either"),
        ({"psk": "x", "remote_name": "host2"}, "it needs either"),
        ({"remote_name": "%any"}, "is not a host name"),
        ({"remote_name": "host2\n"}, "is not a host name"),
        ({"remote_cert": "any"}, "is not a host name"),
        ({"remote_cert": "gone"}, "gone: No such file"),
        ({"remote_name": "host2", "other": OTHER | {"ca_cert": ""}}, "has no 'ca_cert'"),
    ],
)
def test_tunnel_with_invalid_ipsec_settings_gets_drop_policies(options, problem):
    found = tunnel(**options)
    assert problem in found.problem and written(found).count("mode = drop") == 2 and "transport" not in written(found)


@pytest.mark.parametrize(
    "key", ["name", "psk", "remote_name", "remote_cert", "local_ip", "remote_ip", "dst_port", "ipsec_esp"]
)
def test_values_from_the_database_cannot_inject_strongswan_configuration(key):
    base = {} if key.startswith("remote_") and key != "remote_ip" else {"psk": "x"}
    text = written(tunnel(**base | {key: TEXT}), tunnel(psk="x", remote_ip=f"fe80::1%{TEXT}"), mark=TEXT)
    assert "include" not in text and '"' not in text and text.count("{") == text.count("}")


def test_ipsec_connection_is_renamed_exactly_when_its_ipsec_settings_change():
    def name(**options):
        return configuration([tunnel(**options)]).connections["tun"]

    assert name(psk="x") == name(psk="x", key="5") != name(psk="y")


def test_strongswan_files_are_private_and_the_operators_files_are_kept(tmp_path):
    strongswan = StrongSwan(str(tmp_path), PREFIX, 1)
    folder = tmp_path / "etc/swanctl"
    strongswan.write(configuration([tunnel(remote_name="host2")]).files)
    assert [file.stat().st_mode & 0o777 for file in folder.glob("*/*")] == [0o600] * 4
    (folder / "private/operator.pem").touch()
    strongswan.write(configuration([]).files)
    assert sorted(file.name for file in folder.glob("*/*")) == ["operator.pem", f"{PREFIX}tunnels.conf"]


def test_libreswan_is_refused(capsys):
    assert main(["--ike-daemon=libreswan", "--unixctl=none"]) == 1
    assert "--ike-daemon=libreswan is not supported: use strongswan" in capsys.readouterr().err


def test_a_pre_shared_key_is_found_by_the_peers_address():
    assert written(tunnel(psk="x")).count("id = 192.0.2.2\n") == 2
