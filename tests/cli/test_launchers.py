"""The launcher scripts find the interpreter and the package in regular and editable installations, and through symbolic
links.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.core.role import LEAN_OPTION
from pyovn.programs import ovsdb_tool
from tests.runtime.processes import MAINS

ROOT = Path(__file__).resolve().parents[2]
PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"


def launcher(place: Path, folder: str) -> Path:
    """Install an ovn-nbctl launcher and a link to the interpreter in `place`/bin.

    `folder` is the source directory of an editable installation.
    """
    text = (ROOT / "launchers" / "launcher.sh").read_text()
    marks = {
        "PROGRAM": "ovn-nbctl",
        "MODULE": "pyovn.programs.ovn_nbctl",
        "FUNCTION": "main",
        "PYTHON": PYTHON,
        "FOLDER": folder,
    }
    for mark, value in marks.items():
        text = text.replace(f"@{mark}@", value)
    file = place / "bin" / "ovn-nbctl"
    file.parent.mkdir()
    file.write_text(text)
    file.chmod(0o755)
    (place / "bin" / PYTHON).symlink_to(sys.executable)
    return file


def packages(place: Path) -> None:
    """Link the package into site-packages below `place`, where `pip install` would put it."""
    folder = place / "lib" / PYTHON / "site-packages"
    folder.mkdir(parents=True)
    (folder / "pyovn").symlink_to(ROOT / "pyovn")


@pytest.mark.parametrize("editable", [False, True])
@pytest.mark.parametrize("linked", [False, True])
def test_launcher_script_finds_pyovn_in_regular_and_editable_installations(
    tmp_path: Path, editable: bool, linked: bool
) -> None:
    file = launcher(tmp_path, str(ROOT) if editable else "")
    if not editable:
        packages(tmp_path)
    if linked:
        link = tmp_path / "elsewhere"
        link.symlink_to(file)
        file = link
    done = subprocess.run(
        [file, "--version"], capture_output=True, text=True, env={"PATH": "/usr/bin:/bin"}, check=False
    )
    assert (done.returncode, done.stderr) == (0, "") and done.stdout.startswith("ovn-nbctl ")


def test_launcher_behind_a_link_to_its_directory_finds_the_libraries(tmp_path: Path) -> None:
    (tmp_path / "ovsdb").symlink_to(Path(sys.executable).parent)
    subprocess.run([tmp_path / "ovsdb/ovsdb-tool", "create", tmp_path / "conf.db"], check=True)
    assert b"Open_vSwitch" in (tmp_path / "conf.db").read_bytes()


def test_launcher_passes_arguments_and_exit_status_through(tmp_path: Path) -> None:
    file = launcher(tmp_path, str(ROOT))
    done = subprocess.run([file, "no such", "*"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (1, "ovn-nbctl: unknown command 'no such'; use --help for help\n")


def test_launcher_exits_with_the_return_value_of_main(tmp_path):
    file = launcher(tmp_path, str(ROOT))
    file.write_text(file.read_text().replace("ovn_nbctl", "ovn_ctl"))
    assert subprocess.run([file, "no-such"], capture_output=True, check=False).returncode == 1


WITHOUT_PACKAGES = [
    ("ovs-ofctl", ["--help"], 0), ("ovn-trace", ["--db=unix:none", "sw0", "ip4"], 1), ("ovn-detrace", ["--help"], 0),
    ("ovn-debug", ["lflow-stage-to-ltable", "ls_in_acl_eval"], 0), ("ovs-dpctl", ["--help"], 0),
    ("ovs-pki", ["--help"], 0), ("ovn-trace", ["--detach", "ip4"], 1),
    ("ovn-ctl", ["--help"], 0), ("ovs-ctl", ["--help"], 0), ("ovs-docker", ["--help"], 0), ("ovn-cni", ["--help"], 0),
]  # fmt: skip


@pytest.mark.parametrize(("name", "words", "status"), WITHOUT_PACKAGES, ids=[case[0] for case in WITHOUT_PACKAGES])
def test_programs_run_without_site_packages_on_the_path(name: str, words: list[str], status: int) -> None:
    module, _, function = MAINS[name].partition(":")
    code = (
        f"import sys; sys.path.append({str(ROOT)!r}); sys.argv[0] = {name!r}; from {module} import {function} as main; "
        "sys.exit(main())"
    )
    done = subprocess.run(
        [sys.executable, "-I", "-S", *LEAN_OPTION, "-c", code, *words], capture_output=True, text=True, check=False
    )
    assert (done.returncode, "Traceback" in done.stderr) == (status, False), done.stderr


def test_appctl_starts_without_the_slow_parts_of_the_standard_library() -> None:
    call = "from pyovn.programs.ovs_appctl import run; run('ovs-appctl', ['version'], {'OVS_RUNDIR': '/nonexistent'})"
    code = f"import sys; sys.path.append({str(ROOT)!r}); {call}; print(*sys.modules)"
    loaded = set(
        subprocess.run(
            [sys.executable, "-I", "-S", *LEAN_OPTION, "-c", code], capture_output=True, text=True, check=True
        ).stdout.split()
    )
    assert "pyovn.runtime.process.pidfile" in loaded and not loaded & {"typing", "dataclasses", "logging", "re", "os"}


def test_the_cni_plugin_starts_without_the_slow_parts_of_the_standard_library() -> None:
    code = f"import sys; sys.path.append({str(ROOT)!r}); import pyovn.programs.ovn_cni; print(*sys.modules)"
    loaded = set(
        subprocess.run(
            [sys.executable, "-I", "-S", *LEAN_OPTION, "-c", code], capture_output=True, text=True, check=True
        ).stdout.split()
    )
    assert "pyovn.runtime.linux.netlink" in loaded and not loaded & {
        "typing",
        "dataclasses",
        "logging",
        "re",
        "enum",
        "json",
    }


@pytest.mark.parametrize("command", ["db-name FILE", "db-is-standalone FILE", "compare-versions 1.0.0 < 2.0.0"])
def test_ovsdb_tool_answers_a_probe_without_slow_imports(command, tmp_path) -> None:
    file = tmp_path / "nb.db"
    assert ovsdb_tool.main(["create", str(file), "ovn-nb.ovsschema"]) == 0
    words = command.replace("FILE", str(file)).split()
    call = f"from pyovn.programs.ovsdb_tool import main; assert main({words}) == 0"
    code = f"import sys; sys.path.append({str(ROOT)!r}); {call}; print(*sys.modules)"
    lean = [sys.executable, "-I", "-S", *LEAN_OPTION, "-c", code]
    loaded = subprocess.run(lean, capture_output=True, text=True, check=True).stdout
    assert not {"typing", "dataclasses", "logging", "re", "os", "site"} & set(loaded.split())


def test_database_commands_start_without_the_slow_parts_of_the_standard_library() -> None:
    names = "programs.ovn_nbctl programs.ovs_vsctl command_io.ctl_client cli.ctl.session cli.ctl.database cli.ctl.show"
    names += (
        " schemas.vswitch_settings schemas.nb_settings cli.nbctl.port packet.address_list programs.ovs_ofctl "
        "cli.ofctl.dump programs.ovsdb_client"
    )
    code = f"import sys; sys.path.append({str(ROOT)!r}); import {', '.join(f'pyovn.{name}' for name in names.split())}"
    code += "; pyovn.command_io.ctl_client.limit(100); print(*sys.modules)"
    loaded = set(
        subprocess.run(
            [sys.executable, "-I", "-S", *LEAN_OPTION, "-c", code], capture_output=True, text=True, check=True
        ).stdout.split()
    )
    assert "pyovn.ovsdb.data.text" in loaded and not loaded & {
        "typing",
        "dataclasses",
        "re",
        "enum",
        "json",
        "os",
        "collections",
    }
