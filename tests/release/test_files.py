"""Each file of a release works outside the checkout, without a compiler. `PYOVN_DIST` names their directory."""

import os
import re
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.waiting import eventually

ROOT = Path(__file__).resolve().parents[2]
DIST = Path(os.environ.get("PYOVN_DIST", ROOT / "dist")).resolve()
IS_COMPILED = os.environ.get("PYOVN_COMPILED") != "0"
PYTHON = sys.executable
WITH_PYTHON = {"PATH": f"{Path(PYTHON).parent}:/usr/bin:/bin"}
"""The environment in which the first line of the single file finds this Python."""
FOR_HOSTS = "pyovn-*-linux_*.whl"
BUNDLE = "pyovn-bundle-*.tar.gz"
COMPONENTS = "pyovn-bundle-*-components.txt"
FILES = (
    "pyovn-[0-9]*.tar.gz",
    "pyovn-*-none-any.whl",
    FOR_HOSTS,
    "pyovn_[0-9]*.deb",
    "pyovn_tools-*.tar.gz",
    "pyovn_tools-*-none-any.whl",
    "pyovn-tools_*.deb",
    "pyovn-tools-*.pyz",
    BUNDLE,
    COMPONENTS,
)
WITH_OWN_PYTHON = (BUNDLE, "pyovn_[0-9]*.deb", "pyovn-tools_*.deb")
FRAME = (
    "eth(src=02:00:00:00:00:01,dst=02:00:00:00:00:02),eth_type(0x0800),ipv4(src=10.0.0.1,dst=10.0.0.2,proto=17),"
    "udp(src=1,dst=2)"
)


def file(pattern):
    (found,) = DIST.glob(pattern)
    return found


@pytest.fixture
def run(tmp_path):
    """Runs a command outside the checkout. Its compilers fail, and its daemons have their files in `tmp_path`."""
    (failing := tmp_path / "failing").mkdir()
    for name in ("cc", "gcc", "x86_64-linux-gnu-gcc"):
        (failing / name).symlink_to("/bin/false")
    directories = [f"{project}_{kind}DIR" for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")]
    own = {
        "PATH": f"{failing}:/usr/sbin:/usr/bin:/sbin:/bin",
        "CC": "/bin/false",
        "XDG_CACHE_HOME": str(tmp_path / "cache"),
    }
    base = {
        name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PYOVN", "VIRTUAL_ENV"))
    }
    base |= own | dict.fromkeys(directories, str(tmp_path))

    def run(*command, **env):
        done = subprocess.run(command, cwd=tmp_path, env=base | env, capture_output=True, text=True, timeout=600)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


def install(run, tmp_path, package):
    """Install a wheel or sdist into a new virtual environment, or unpack a Debian package or the bundle; returns the
    directory of the programs.
    """
    if package.match(BUNDLE):
        run("tar", "-xf", package)
        return tmp_path / "pyovn/current/bin"
    if package.suffix == ".deb":
        run("dpkg-deb", "--extract", package, "root")
        return tmp_path / "root/usr/lib" / package.name.partition("_")[0] / "bin"
    return install_with_pip(run, tmp_path, package)


def install_with_pip(run, tmp_path, requirement):
    run(PYTHON, "-m", "venv", "--without-pip", "venv")
    run(PYTHON, "-m", "pip", "--python", "venv/bin/python", "install", "--quiet", "--no-cache-dir", requirement)
    return tmp_path / "venv/bin"


def explains_a_drop(run, *pyovn, **env):
    commands = ("-c", "node1 ovn-nbctl --wait=hv acl-add web to-lport 2000 icmp4 drop", "-c", "why vm1 vm2 icmp")
    return "ACL to-lport 2000" in run("sh", "-c", '"$@"; [ $? -le 1 ]', "sh", *pyovn, "lab", *commands, **env)


def test_checksums_cover_all_files():
    subprocess.run(["sha256sum", "--check", "--strict", "--quiet", "SHA256SUMS"], cwd=DIST, check=True)
    listed = (DIST / "SHA256SUMS").read_text().split()[1::2]
    assert sorted(listed) == sorted(file(pattern).name for pattern in FILES if IS_COMPILED or pattern != FOR_HOSTS)


def test_pure_wheels_have_no_extension_modules():
    for pattern in ("pyovn-*-none-any.whl", "pyovn_tools-*.whl"):
        with zipfile.ZipFile(file(pattern)) as wheel:
            assert [name for name in wheel.namelist() if name.endswith(".so")] == []


@pytest.mark.parametrize(
    ("pattern", "is_compiled"),
    list(zip((*FILES[:4], BUNDLE), ("false", "false", "true", *2 * [str(IS_COMPILED).lower()]))),
)
def test_switch_forwards_a_miss(run, tmp_path, pattern, is_compiled):
    if pattern == FOR_HOSTS and not IS_COMPILED:
        pytest.skip("PYOVN_COMPILED=0 leaves out the wheel for hosts")
    programs = install(run, tmp_path, file(pattern))
    try:
        run(programs / "ovs-ctl", "--ovs-vswitchd-options=--enable-dummy --disable-system", "start")
        ports = [
            word
            for name in ("p1", "p2")
            for word in ("--", "add-port", "br0", name, "--", "set", "Interface", name, "type=dummy")
        ]
        run(
            programs / "ovs-vsctl",
            "add-br",
            "br0",
            "--",
            "set",
            "Bridge",
            "br0",
            "datapath_type=dummy",
            "fail_mode=secure",
            *ports,
        )
        run(programs / "ovs-ofctl", "add-flow", "br0", "in_port=p1,udp,tp_dst=2 actions=p2")
        run(programs / "ovs-appctl", "netdev-dummy/receive", "p1", FRAME)
        assert "tx pkts=1," in run(programs / "ovs-ofctl", "dump-ports", "br0", "p2")
        assert run(programs / "ovs-appctl", "upcall/show-compiled").strip() == is_compiled
    finally:
        run(programs / "ovs-ctl", "stop")


@pytest.mark.parametrize("pattern", FILES[4:7])
def test_tools_explain_a_drop(run, tmp_path, pattern):
    pyovn = install(run, tmp_path, file(pattern)) / "pyovn"
    assert explains_a_drop(run, pyovn)
    assert "hosts_examined" in run(pyovn, "help", "json")


@pytest.mark.parametrize(("project", "has_daemons"), [("", True), ("#subdirectory=tools", False)])
def test_installation_from_a_git_url_explains_a_drop_and_knows_its_commit(run, tmp_path, project, has_daemons):
    programs = install_with_pip(run, tmp_path, f"git+{ROOT.as_uri()}{project}")
    assert explains_a_drop(run, programs / "pyovn")
    assert run("git", "-C", ROOT, "rev-parse", "HEAD")[:7] in run(programs / "pyovn", "--version")
    assert (programs / "ovn-northd").exists() == has_daemons


def test_one_file_needs_no_installed_library_and_unpacks_itself_once(run, tmp_path):
    assert explains_a_drop(run, PYTHON, "-S", file("*.pyz"))
    assert run(file("*.pyz"), "--version", **WITH_PYTHON).startswith("pyovn")
    assert "hosts_examined" in run(PYTHON, "-S", file("*.pyz"), "help", "json")
    cache = tmp_path / "cache/pyovn"
    assert cache.stat().st_mode & 0o777 == 0o700 and len(list(cache.iterdir())) == 1


def test_one_file_tells_the_older_python_of_the_system_what_it_needs(run):
    needed = (ROOT / ".python-version").read_text().strip()
    present = run("python3", "-c", "import sysconfig; print(sysconfig.get_python_version())").strip()
    if present == needed:
        pytest.skip(f"the system has Python {needed}")
    message, status = run("sh", "-c", '"$0" --version 2>&1; echo $?', file("*.pyz")).splitlines()
    assert message.startswith(f"pyovn: this file needs Python {needed}, and this is {present};")
    assert status == "2"


def test_one_file_does_not_use_a_cache_that_others_can_write(run, tmp_path):
    for name in ("cache/pyovn", "temporary"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "cache/pyovn").chmod(0o777)
    assert explains_a_drop(run, file("*.pyz"), TMPDIR=str(tmp_path / "temporary"), **WITH_PYTHON)
    assert not any((tmp_path / "cache/pyovn").iterdir())
    eventually(lambda: not any((tmp_path / "temporary").iterdir()))


def test_bundle_is_one_directory_that_names_its_components(run, tmp_path):
    names = run("tar", "-tf", file(BUNDLE)).split()
    assert {name.partition("/")[0] for name in names} == {"pyovn"} and names[-1] == "pyovn/current"
    build = install(run, tmp_path, file(BUNDLE)).parent
    assert int(run("du", "-sm", "--exclude=*/share/doc/pyovn/site", "pyovn").split()[0]) <= 118
    _, *components = map(str.split, file(COMPONENTS).read_text().splitlines())
    assert {"python", "openssl", "cryptography", "msgspec", "pyovn"} <= {name for name, *_ in components}
    assert [name for name, *_ in components if not any((build / "licenses" / name).iterdir())] == []


def test_bundle_ignores_the_variables_of_python(run, tmp_path):
    programs = install(run, tmp_path, file(BUNDLE))
    (tmp_path / "json.py").write_text("raise SystemExit(9)")
    env = {"PYTHONHOME": "/none", "PYTHONPATH": str(tmp_path), "PYTHONMALLOC": "none", "PYTHONIOENCODING": "none"}
    env["PYTHONEXECUTABLE"] = "/none"
    assert explains_a_drop(run, tmp_path / "pyovn/bin/pyovn", **env)
    for program in programs.glob("[ov]*"):
        assert run(program, "--help", **env)

    original = tmp_path / "upstream/bin/ovn-controller"
    original.parent.mkdir(parents=True)
    original.write_text("#!/bin/sh\n")
    original.chmod(0o755)
    assert "replaced" in run(programs / "pyovn", "replace", f"--prefix={tmp_path}/upstream", "ovn-controller", **env)


@pytest.mark.parametrize("pattern", WITH_OWN_PYTHON)
def test_own_python_has_every_library_that_pyovn_imports(run, tmp_path, pattern):
    (python,) = install(run, tmp_path, file(pattern)).glob("python3.*")
    sources = "".join(path.read_text() for path in (ROOT / "pyovn").rglob("*.py"))
    imported = set(re.findall(r"^ *(?:import|from) (\w+)", sources, re.M)) & sys.stdlib_module_names
    libraries = ["compression.zstd", "h11", "msgspec", "yaml"]
    if "tools" not in pattern:
        libraries.append("cryptography.x509")
    run(python, "-I", "-c", f"import {', '.join([*libraries, *imported])}")


@pytest.mark.parametrize("pattern", WITH_OWN_PYTHON[1:])
def test_debian_package_has_the_license_of_each_component(run, tmp_path, pattern):
    licenses = install(run, tmp_path, file(pattern)).with_name("licenses")
    _, *components = map(str.split, (licenses / "COMPONENTS").read_text().splitlines())
    assert {"python", "openssl", "msgspec"} <= {name for name, *_ in components}
    assert [name for name, *_ in components if not any((licenses / name).iterdir())] == []


@pytest.mark.parametrize(
    ("pattern", "site"),
    [
        (BUNDLE, "pyovn/current/share/doc/pyovn/site"),
        ("pyovn_[0-9]*.deb", "root/usr/share/doc/pyovn/site"),
        ("pyovn-tools_*.deb", "root/usr/share/doc/pyovn-tools/site"),
    ],
)
def test_package_has_every_file_of_the_manual(run, tmp_path, pattern, site):
    install(run, tmp_path, file(pattern))
    assert (tmp_path / site / "index.html").exists()
    run("diff", "--recursive", "--brief", ROOT / "build/site", f"{site}/")
