"""Installs the short-lived programs as shell launchers, because pip's `[project.scripts]` wrappers take four times as
long to start.
"""

from __future__ import annotations

import json
import os
import shlex
import sys
import tomllib
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist
from setuptools.dist import Distribution

from distutils.command.build_scripts import build_scripts  # isort: skip  (setuptools provides it)
from distutils.command.install_data import install_data  # isort: skip

ROOT = Path(__file__).resolve().parent
sys.path.insert(0, str(ROOT))

from pyovn.runtime.commit import record_commit  # noqa: E402

TEMPLATE = "launchers/launcher.sh"

SETTINGS = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["pyovn"]
COMPILER = "mypy>=2.5,<2.6"
"""The range is narrow, because compiled code works only with the matching version of `librt`."""
WANTED = os.environ.get("PYOVN_COMPILED", "") not in ("", "0")

COMPILED = {
    "pyovn.compiled": {
        "core": "timer_queue",
        "ovsdb/data": "atom condition difference members mutation shared_values value",
        "ovsdb/engine": "database history index integrity tabledata transaction",
        "ovsdb/protocol": "jsonrpc wire",
        "ovsdb/storage": "log record",
        "ovsdb/serving": "audience clauses request scheduler served server session",
        "ovsdb/client": "copy initial",
        "query": "cell engine live",
        "northd": "addresses keys statistics",
        "northd/southbound": "flow_table reconcile",
        "daemons": "endpoints link",
        "runtime/io": "loop storage stream",
    },
    "pyovn.compiled_switch": {
        "core": "compiled fair_queue",
        "vswitch/model": (
            "bits bridge changes classifier dp_ports flow_table frozen_state mac_learning ofproto port prefixes rule "
            "subtable"
        ),
        "vswitch/words": "fields index packet",
        "vswitch/xlate": (
            "actions assignment context fields ingress list_fields loads normal output pipeline prerequisites sampling "
            "selection shortcuts snooping steps tags tracking translate"
        ),
        "vswitch/tunnel": "fields",
        "vswitch/datapath": (
            "actions counters idle key_fields learning megaflow megaflow_cache overlap packet recirc revalidator "
            "upcalls"
        ),
        "vswitch/datapath/module": "actions datapath encoding finished_frames flows key_shapes upcalls",
        "vswitch/datapath/ebpf": "action_table actions datapath kernel_flows keys serving slots upcalls",
        "vswitch/host": "rx",
        "vswitch/conntrack": "entry prediction repetition validation",
        "vswitch/datapath/python": "exact_match headers rewriting",
    },
}
"""The modules that mypyc compiles if `PYOVN_COMPILED` is set, by library and directory: the daemons' hot paths, and
nothing that short-lived programs import.
"""

PROGRAMS = {
    "pyovn": "pyovn.programs.pyovn:main",
    "ovn-nbctl": "pyovn.programs.ovn_nbctl:main",
    "ovn-sbctl": "pyovn.programs.ovn_sbctl:main",
    "ovn-ic-nbctl": "pyovn.programs.ovn_ic_nbctl:main",
    "ovn-ic-sbctl": "pyovn.programs.ovn_ic_sbctl:main",
    "ovs-vsctl": "pyovn.programs.ovs_vsctl:main",
    "ovs-ofctl": "pyovn.programs.ovs_ofctl:main",
    "ovs-dpctl": "pyovn.programs.ovs_dpctl:main",
    "ovsdb-client": "pyovn.programs.ovsdb_client:main",
    "ovsdb-tool": "pyovn.programs.ovsdb_tool:main",
    "ovn-detrace": "pyovn.programs.ovn_detrace:main",
    "ovs-pki": "pyovn.programs.ovs_pki:main",
    "ovn-debug": "pyovn.programs.ovn_debug:main",
    "ovn-ctl": "pyovn.programs.ovn_ctl:main",
    "ovs-ctl": "pyovn.programs.ovs_ctl:main",
    "vtep-ctl": "pyovn.programs.vtep_ctl:main",
    "ovn-trace": "pyovn.programs.ovn_trace:main",
    "ovn-cni": "pyovn.programs.ovn_cni:main",
    "ovs-docker": "pyovn.programs.ovs_docker:main",
    "ovs-appctl": "pyovn.programs.ovs_appctl:main",
    "ovn-appctl": "pyovn.programs.ovn_appctl:main",
}

COMPLETED = (
    "pyovn",
    "ovn-nbctl",
    "ovn-sbctl",
    "ovn-ic-nbctl",
    "ovn-ic-sbctl",
    "ovs-vsctl",
    "vtep-ctl",
    "ovn-appctl",
    "ovs-appctl",
)
COMPLETIONS = ("share/bash-completion/completions", [f"launchers/completions/{program}" for program in COMPLETED])
"""The bash completion scripts, each named after its program, and the directory in which bash looks for them."""


SHARE = {"ovn": "share/ovn", "ovs": "share/openvswitch"}
"""The directories in which upstream installs its schemas and scripts, and in which installers and systemd units look
for them.
"""
SCRIPTS = ("ovn-ctl", "ovs-ctl", "ovs-monitor-ipsec")
LIBRARIES = [(f"{place}/scripts", [f"launchers/{project}-lib"]) for project, place in SHARE.items()]


class BuildPackage(build_py):
    """`build_py` that also records the git commit in the package."""

    def run(self) -> None:
        """Build, and record the commit. An editable installation needs no record, because it can ask git."""
        super().run()
        if not self.editable_mode:
            record_commit(self.build_lib)


class BuildSources(sdist):
    """`sdist` that also records the git commit in the source distribution."""

    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, files)
        record_commit(base_dir)


class InstallManual(install_data):
    """Generates and installs the man pages, the schemas and the scripts."""

    def run(self) -> None:
        """Generate the files and add them to `data_files`, with the man pages in the directories that `man`
        searches.
        """
        from pyovn.manual.__main__ import write
        from pyovn.schemas import FILES, schema_of_file

        folder = Path(self.get_finalized_command("build").build_temp) / "manual"
        self.data_files += [(f"share/man/{file.parent.name}", [str(file)]) for file in write(folder)]
        for name in FILES:
            (folder / name).write_text(json.dumps(schema_of_file(name).to_json(), indent=1) + "\n")
            self.data_files.append((SHARE["ovn" if name.startswith("ovn-") else "ovs"], [str(folder / name)]))
        for program in SCRIPTS:
            script = folder / program
            script.write_text(f'#!/bin/sh\nexec "${{0%/*}}/../../../bin/{program}" "$@"\n')
            script.chmod(0o755)
            self.data_files.append((f"{SHARE[program[:3]]}/scripts", [str(script)]))
        self.data_files.append(("share/doc/pyovn", [str(file) for file in sorted((folder / "html").iterdir())]))
        super().run()


class BuildLaunchers(build_scripts):
    """Writes a launcher for each program.

    In an editable installation, the launcher contains the path of the source directory. Otherwise it searches for the
    package.
    """

    editable_mode = False
    distribution: Distribution

    def run(self) -> None:
        """Write the launchers to the build directory for scripts."""
        template = (ROOT / TEMPLATE).read_text()
        folder = Path(self.build_dir)
        folder.mkdir(parents=True, exist_ok=True)
        for program, entry in PROGRAMS.items():
            module, _, function = entry.partition(":")
            text = template
            for mark, value in {
                "@PROGRAM@": program,
                "@MODULE@": module,
                "@FUNCTION@": function,
                "@PYTHON@": f"python{sys.version_info.major}.{sys.version_info.minor}",
                "@FOLDER@": shlex.quote(str(ROOT)) if self.editable_mode else "",
            }.items():
                text = text.replace(mark, value)
            file = folder / program
            file.write_text(text)
            file.chmod(0o755)


def extensions() -> list[Extension]:
    """The mypyc extensions if `PYOVN_COMPILED` is set; none for `egg_info`, which only collects metadata."""
    if not WANTED or "egg_info" in sys.argv:
        return []
    from mypyc.build import mypycify

    libraries: list[tuple[list[str], str | None]] = []
    for name, directories in COMPILED.items():
        files = [
            f"pyovn/{directory}/{module}.py" for directory, modules in directories.items() for module in modules.split()
        ]
        libraries.append((files, name))
    # CI sets the level 0, because it only looks for code that mypyc compiles wrongly.
    level = os.environ.get("PYOVN_OPT_LEVEL", "2")
    # The other modules are not compiled, and `make lint` checks them. A type error that mypy sees in one must not fail
    # an installation.
    arguments = ["--follow-imports=silent", *(file for files, _ in libraries for file in files)]
    return mypycify(arguments, separate=libraries, opt_level=level, debug_level="0")


setup(
    install_requires=[
        *SETTINGS["dependencies"],
        *SETTINGS["host-dependencies"],
        *(SETTINGS["compiled-dependencies"] if WANTED else []),
    ],
    ext_modules=extensions(),
    setup_requires=[COMPILER] if WANTED and "egg_info" in sys.argv else [],
    options={"build_ext": {"parallel": len(COMPILED)}},
    scripts=[TEMPLATE],
    data_files=[COMPLETIONS, *LIBRARIES],
    cmdclass={
        "build_py": BuildPackage,
        "build_scripts": BuildLaunchers,
        "install_data": InstallManual,
        "sdist": BuildSources,
    },
)
