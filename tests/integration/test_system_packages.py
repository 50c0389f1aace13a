"""`make system` provides the tests' packages without removing a package or starting a service. apt-get and dpkg-query
are mocks.
"""

import os
import shutil
import subprocess
from pathlib import Path

from tests.integration.needs import need

ROOT = Path(__file__).resolve().parents[2]
PEERS = ("openvswitch-switch", "openvswitch-common", "ovn-common")

APT_GET = r"""#!/bin/sh
for last; do :; done
case " $* " in
    *" download "*)
        mkdir -p "$last/DEBIAN" "$last/usr/lib/$last" && touch "$last/usr/lib/$last/ovs-vswitchd"
        printf 'Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n' "$last" >"$last/DEBIAN/control"
        echo 'Depends: openvswitch-common, libxdp1 (>= 1)' >>"$last/DEBIAN/control"
        dpkg-deb --build "$last" "${last}_1.deb" >/dev/null;;
    *" install "*) /usr/sbin/policy-rc.d some-service start; echo "policy=$? $*" >>"$LOG";;
esac
"""  # noqa: E501


def test_make_system_unpacks_debians_ovs_and_ovn_without_removing_packages_or_starting_services(tmp_path):
    need("unshare", "make", "dpkg-deb")
    for name in ("Makefile", "tests/integration/system.sh"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    for name, text in {"bin/apt-get": APT_GET, "bin/dpkg-query": "#!/bin/sh\n", ".venv/bin/python": ""}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    env = {"PATH": f"{tmp_path}/bin:{os.defpath}", "LOG": f"{tmp_path}/log"}
    script = "mount -t tmpfs sbin /usr/sbin && make -s system && test ! -e /usr/sbin/policy-rc.d"
    subprocess.run(["unshare", "--mount", "sh", "-c", script], cwd=tmp_path, env=env, check=True)
    installations = [line.split() for line in (tmp_path / "log").read_text().splitlines()]
    assert all({"policy=101", "--no-remove", "--no-upgrade"} <= set(words) for words in installations)
    installed = {word for words in installations for word in words}
    assert {"libxdp1", "iproute2"} <= installed and installed.isdisjoint(PEERS)
    assert all((tmp_path / ".venv/debian/usr/lib" / name).is_dir() for name in PEERS)
    assert (tmp_path / ".venv/debian/usr/sbin/ovs-vswitchd").is_file()
