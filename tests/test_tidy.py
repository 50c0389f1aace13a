"""The style rules that a program can check: layering of imports, no system calls in state machines, docstrings and
names.
"""

from __future__ import annotations

import ast
import gc
import re
import tomllib
from collections.abc import Iterator, Mapping
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent.parent
SOURCES = sorted((ROOT / "pyovn").rglob("*.py"))
EVERYTHING = SOURCES + sorted((ROOT / "tests").rglob("*.py")) + sorted((ROOT / "bench").rglob("*.py"))

MAX_POSITIONAL = 5
MAX_FOLDERS = 4

LAYERS = (
    ("core", "samples"), ("packet", "ebpf"), ("vswitch.datapath.ebpf.program",), ("ovsdb",), ("runtime",), ("schemas",),
    ("query",), ("query.edits",), ("openflow",), ("logical",), ("catalogue",),
    ("northd", "controller", "vswitch", "vswitch.ipsec", "interconnect", "vtep", "diagnostics.model.database"),
    ("diagnostics.model.network",), ("diagnostics.model.clouds",), ("diagnostics.model.endpoints",),
    ("diagnostics.model.outside", "diagnostics.model.zones"),
    ("diagnostics.engine.trace", "diagnostics.engine.reach"),
    ("diagnostics.engine.twin", "diagnostics.engine.comparison"),
    ("diagnostics.engine.undecided",), ("diagnostics.engine.explain",),
    ("diagnostics.tools.picture", "diagnostics.tools.traffic", "diagnostics.tools.web"),
    ("diagnostics.tools.policy", "diagnostics.tools.probe"),
    ("diagnostics.tools.repair",), ("diagnostics.tools.across_zones",), ("diagnostics.tools.problems",),
    ("diagnostics.tools.map", "diagnostics.tools.observe", "diagnostics.tools.doctor", "diagnostics.tools.history"),
    ("cli", "diagnostics.tools.monitoring"), ("topology",), ("commands",), ("daemons", "cli.containers"),
    ("lab", "vswitch.host"), ("command_io",), ("services",), ("programs",), ("manual", "pytest_plugin"),
)  # fmt: skip
"""The import layers, lowest first. A package may import itself and the packages of earlier rows, but no other package
of its own row. A subpackage that is not listed belongs to its parent.
"""
PART_OF = {
    "vswitch.datapath.ebpf": "vswitch.host",
    "vswitch.datapath.module": "vswitch.host",
    "replacement": "programs",
}
"""The userspace parts of the eBPF and kernel module datapaths use the operating system, so they belong to the layer of
`vswitch.host`. `replacement` reads the options of the daemons' entry points, and `pyovn replace` calls it.
"""
KERNEL_CODE = "pyovn/vswitch/datapath/ebpf/program/"

LEVEL = {package: level for level, row in enumerate(LAYERS) for package in row}
RUNTIME_ONLY = {
    "socket",
    "_socket",
    "ssl",
    "asyncio",
    "select",
    "selectors",
    "time",
    "random",
    "subprocess",
    "secrets",
    "signal",
    "fcntl",
}
ON_THE_SYSTEM = (
    "runtime/", "controller/kernel/", "daemons/real/", "lab/real/", "command_io/", "services/",
    "replacement/", "vswitch/host/", "vswitch/datapath/ebpf/", "vswitch/datapath/module/",
)  # fmt: skip
"""The only directories whose modules may import the modules in `RUNTIME_ONLY`."""
SYSTEM = re.compile(
    r"(os|posix|shutil|tempfile|glob|mmap|ctypes|resource|platform|getpass|multiprocessing|urllib\.request|"
    r"http\.client)(\..*)?|pathlib(\.Path)?|(io\.)?open|input|sys\.std(in|out|err)|inspect\.getsource|(.*\.)?(uuid[14]|"
    r"datetime\.(utc)?now|date(time)?\.today)"
)
"""Further names that reach files, clocks, random numbers and processes. `logging` is allowed, because the program
configures it.
"""
AROUND_THE_MACHINES = (*ON_THE_SYSTEM, "programs/", "manual/", "pytest_plugin.py")
"""The directories that may use the names in `SYSTEM` and import each other. A package's `__main__` and the modules in
`USES_OF_THE_SYSTEM` may use those names too.
"""
USES_OF_THE_SYSTEM = {
    "pyovn/cli/ctl/session.py": "the time of day, for log lines and the times that `--wait` measures",
    "pyovn/cli/ctl/vlog.py": "the host's name and the process id, for log lines",
    "pyovn/ebpf/compiler.py": (
        "ctypes, for the layout of structures; reads the source of the functions that it compiles"
    ),
    "pyovn/ebpf/language.py": "ctypes, for the layout of structures",
    "pyovn/lab/lab_file.py": "reads and writes the files that `load` and `save` are given",
    "pyovn/lab/network.py": "the path of the package's tutorials",
    "pyovn/samples/__init__.py": "the paths of the package's own databases",
    "pyovn/lab/topology_file.py": "reads the file that `load` is given",
    "pyovn/diagnostics/tools/map/files.py": "reads the package's own page",
    "pyovn/ovsdb/manual.py": "reads the package's own docstrings",
    "pyovn/diagnostics/tools/picture/style.py": "reads the package's own style sheet",
}
DOORS_TO_THE_SYSTEM = {
    "pyovn/lab/network.py": "pyovn.lab.real.lab_sockets.",
    "pyovn/lab/lab_file.py": "pyovn.runtime.io.private_files.",
}
"""The modules that use the operating system and that a simulation may import, for `Network.sockets` and `save`."""
READERS_OF_ADDRESSES = (
    "catalogue/", "cli/", "controller/", "diagnostics/", "interconnect/", "lab/cloud_copy/", "logical/", "northd/",
    "schemas/", "vtep/",
)  # fmt: skip
"""The directories that read addresses from rows and command lines. They use `packet/address_list.py` for that."""
ADDRESSES_FROM_ELSEWHERE = (
    "controller/kernel/",  # netlink messages
    "diagnostics/tools/doctor/firewall.py",  # the rules of iptables and nftables
    "diagnostics/tools/web/server.py",  # the Host header of HTTP
)
LAX_PARSERS = {"ipaddress", "ipaddress.ip_address", "ipaddress.ip_interface", "ipaddress.ip_network"}
VAGUE_NAMES = {"utils", "util", "helpers", "helper", "common", "base", "manager", "misc"}


def name_of(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


@cache
def parsed(path: Path) -> ast.Module:
    return ast.parse(path.read_text())


@pytest.fixture(autouse=True, scope="module")
def trees() -> Iterator[None]:
    """Turn the garbage collector off during these tests, because it would scan the millions of syntax tree nodes again
    and again. Drop the trees afterwards.
    """
    gc.disable()
    yield
    parsed.cache_clear()
    gc.enable()


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Like `ast.walk`, but without the expressions, which are most of a tree."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for child in getattr(node, field, ()):
            yield child
            yield from statements(child)


def functions(tree: ast.Module) -> Iterator[ast.FunctionDef | ast.AsyncFunctionDef]:
    return (node for node in statements(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))


def imports(tree: ast.Module) -> Iterator[str]:
    for node in statements(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def package_of(module: str) -> str:
    """The innermost package of `LAYERS` that contains a module, or the empty string."""
    top, *parts = module.split(".")
    prefixes = (".".join(parts[:length]) for length in range(len(parts), 0, -1))
    return (
        next((PART_OF.get(name, name) for name in prefixes if name in LEVEL or name in PART_OF), "")
        if top == "pyovn"
        else ""
    )


def test_every_module_belongs_to_an_import_layer() -> None:
    outside = {name_of(path) for path in SOURCES if not package_of(name_of(path).removesuffix(".py").replace("/", "."))}
    groups = ("", "diagnostics/", "diagnostics/model/", "diagnostics/engine/", "diagnostics/tools/")
    assert outside == {f"pyovn/{group}__init__.py" for group in groups}


def check_parameters(tree: ast.Module) -> Iterator[str]:
    for function in functions(tree):
        arguments = function.args.posonlyargs + function.args.args
        positional = [argument for argument in arguments if argument.arg not in ("self", "cls")]
        if len(positional) > MAX_POSITIONAL:
            yield f"{function.name} (line {function.lineno}): {len(positional)} positional parameters"


def is_within(name: str, folders: tuple[str, ...]) -> bool:
    return name.startswith(tuple(f"pyovn/{folder}" for folder in folders)) and not name.startswith(KERNEL_CODE)


def check_imports(path: Path, tree: ast.Module) -> Iterator[str]:
    here = package_of(".".join(path.relative_to(ROOT).with_suffix("").parts))
    if name_of(path) == "pyovn/lab/__main__.py":
        here = "programs"  # `python -m pyovn.lab` is a command, and nothing imports it.
    for module in imports(tree):
        if module.startswith(DOORS_TO_THE_SYSTEM.get(name_of(path), ())):
            continue
        if module.split(".")[0] in RUNTIME_ONLY and not is_within(name_of(path), ON_THE_SYSTEM):
            yield f"imports {module}, which only the directories in ON_THE_SYSTEM may import"
        is_machine = here != "programs" and not is_within(name_of(path), AROUND_THE_MACHINES)
        if is_machine and is_within(f"{module.replace('.', '/')}/", AROUND_THE_MACHINES):
            yield f"imports {module}, which uses the operating system"
        there = package_of(module)
        if there and there in LEVEL and here in LEVEL and there != here:
            if LEVEL[there] >= LEVEL[here]:
                yield f"imports {module}, which is not in a lower row of LAYERS"


def check_address_parsers(name: str, tree: ast.Module) -> Iterator[str]:
    if is_within(name, READERS_OF_ADDRESSES) and not is_within(name, ADDRESSES_FROM_ELSEWHERE):
        for module in LAX_PARSERS.intersection(imports(tree)):
            yield f"imports {module}; parse addresses with packet/address_list.py or packet/address_objects.py"


@pytest.mark.parametrize("line", ["import ipaddress", "from ipaddress import IPv4Address, ip_network"])
def test_second_parser_for_addresses_is_detected(line: str) -> None:
    assert list(check_address_parsers("pyovn/northd/vips.py", ast.parse(line)))


def uses_of_the_system(tree: ast.Module) -> set[str]:
    """The names of `SYSTEM` that a module imports, calls or reads."""
    names = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            names |= {f"{node.module}.{alias.name}" for alias in node.names}
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in ("open", "input"):
            names.add(node.func.id)
        elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name | ast.Attribute):
            names.add(ast.unparse(node))
    return set(filter(SYSTEM.fullmatch, names))


@pytest.mark.parametrize(
    "line",
    [
        "import os",
        "from os import urandom",
        "from pathlib import Path",
        "open('x')",
        "datetime.now(UTC)",
        "from uuid import uuid4",
    ],
)
def test_use_of_the_operating_system_is_detected(line: str) -> None:
    assert uses_of_the_system(ast.parse(line))


def test_only_the_listed_modules_use_the_operating_system() -> None:
    inner = (path for path in SOURCES if not is_within(name_of(path), AROUND_THE_MACHINES))
    found = {
        name_of(path): uses for path in inner if path.stem != "__main__" and (uses := uses_of_the_system(parsed(path)))
    }
    assert found.keys() == USES_OF_THE_SYSTEM.keys(), found


def check_words(tree: ast.Module) -> Iterator[str]:
    if not ast.get_docstring(tree):
        yield "has no module docstring"


NUMBERED_STAGE = re.compile(r"#.*\b(stage|logical table) \d+", re.IGNORECASE)


def check_prose(text: str) -> Iterator[str]:
    for number, line in enumerate(text.splitlines(), 1):
        if NUMBERED_STAGE.search(line):
            yield f"line {number}: prose names a stage by its number"


def is_empty_literal(node: ast.AST) -> bool:
    return isinstance(node, ast.Tuple | ast.List) and not node.elts


def check_conditions(tree: ast.Module) -> Iterator[str]:
    """Find two ways of hiding an `if` statement, for which ruff has no rule."""
    for node in ast.walk(tree):
        if isinstance(node, ast.IfExp):
            if isinstance(node.body, ast.IfExp) or isinstance(node.orelse, ast.IfExp):
                yield f"line {node.lineno}: a nested conditional expression"
        elif isinstance(node, ast.For | ast.comprehension) and isinstance(node.iter, ast.IfExp):
            if is_empty_literal(node.iter.body) or is_empty_literal(node.iter.orelse):
                yield f"line {node.iter.lineno}: a loop over `... if test else ()`; test before the loop"


@pytest.mark.parametrize("line", ["a if b else c if d else e", "for a in b if c else (): pass"])
def test_hidden_if_statement_is_detected(line: str) -> None:
    assert list(check_conditions(ast.parse(line)))


def check_early_imports(tree: ast.Module) -> Iterator[str]:
    """Find an import that comes before `reach_packages()`. It would fail only in an installed program."""
    for function in functions(tree):
        steps = [ast.unparse(node) for node in function.body if isinstance(node, ast.ImportFrom | ast.Expr)]
        if "reach_packages()" in steps:
            for step in steps[: steps.index("reach_packages()")]:
                if step.startswith("from pyovn.") and not step.endswith(" reach_packages"):
                    yield f"{function.name}: `{step}` comes before reach_packages()"


def test_import_before_the_packages_are_reached_is_detected() -> None:
    source = "def f():\n    from pyovn.schemas import nb\n    reach_packages()"
    assert list(check_early_imports(ast.parse(source)))


def check_shared_test_code(tree: ast.Module) -> Iterator[str]:
    for name in imports(tree):
        if re.match(r"tests\.(\w+\.)*test_", name):
            yield f"imports {name}; move shared code from the test module to a support module"


@pytest.mark.parametrize(
    "line", ["from tests.lab.test_nat import serve", "from tests.lab import test_nat", "import tests.test_bench"]
)
def test_import_of_a_test_module_is_detected(line: str) -> None:
    assert list(check_shared_test_code(ast.parse(line)))


def check_name(path: Path) -> Iterator[str]:
    if path.stem in VAGUE_NAMES:
        yield "its name does not say what it is for"
    if len(path.relative_to(ROOT / "pyovn").parts) > MAX_FOLDERS + 1:
        yield f"lies more than {MAX_FOLDERS} folders deep"


@pytest.mark.essential
def test_compiled_extensions_are_not_older_than_their_sources() -> None:
    made = max((path.stat().st_mtime for path in (ROOT / "pyovn").glob("compiled*__mypyc.*.so")), default=0.0)
    sources = [path.with_name(f"{path.name.partition('.')[0]}.py") for path in (ROOT / "pyovn").rglob("*/*.so")]
    stale = [name_of(path) for path in sources if not path.exists() or path.stat().st_mtime > made]
    assert not stale, (
        "the compiled modules are stale; run `make compiled` to rebuild them or `make pure` to remove them"
    )


def imported(path: Path, modules: Mapping[str, Path]) -> set[str]:
    """The modules that a module imports, also within functions and for the type checker alone."""
    found = set()
    for node in statements(parsed(path)):
        if isinstance(node, ast.ImportFrom) and node.module:
            names = {f"{node.module}.{alias.name}" for alias in node.names}
            found |= {name if name in modules else node.module for name in names}
        elif isinstance(node, ast.Import):
            found |= {alias.name for alias in node.names}
    return found & modules.keys()


def test_modules_do_not_import_each_other_in_a_circle() -> None:
    modules = {
        ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path for path in SOURCES
    }
    sorter = TopologicalSorter({name: imported(path, modules) - {name} for name, path in modules.items()})
    sorter.prepare()


def faults(path: Path) -> Iterator[str]:
    tree = parsed(path)
    text = path.read_text()
    yield from check_parameters(tree)
    yield from check_shared_test_code(tree)
    if path.is_relative_to(ROOT / "pyovn"):
        yield from (*check_imports(path, tree), *check_words(tree), *check_prose(text), *check_name(path))
        yield from check_conditions(tree)
        yield from check_address_parsers(name_of(path), tree)
        if "reach_packages()" in text:
            yield from check_early_imports(tree)


def folder_of(path: Path) -> str:
    """The package that a file belongs to or tests; `top` for the files beside the packages."""
    top, *below = path.relative_to(ROOT).parent.parts
    return top if top == "bench" else next(iter(below), "top")


@pytest.mark.parametrize("folder", sorted(set(map(folder_of, EVERYTHING))))
def test_files_keep_the_import_and_docstring_rules(folder: str) -> None:
    found = [f"{name_of(path)}: {fault}" for path in EVERYTHING if folder_of(path) == folder for fault in faults(path)]
    assert not found, "\n".join(found)


def test_python_files_named_in_the_manual_and_in_package_docstrings_exist() -> None:
    texts = {path: path.read_text() for path in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))}
    texts |= {path: ast.get_docstring(parsed(path)) or "" for path in SOURCES if path.stem == "__init__"}
    files = "".join(f"/{name_of(path)}\n" for path in (*EVERYTHING, ROOT / "setup.py"))
    named = (
        (path, name)
        for path, text in texts.items()
        for name in re.findall(r"(?:`|^    )([\w/]+\.py)\b", text, re.MULTILINE)
    )
    assert not [f"{name_of(path)}: {name}" for path, name in named if f"/{name}\n" not in files and name.islower()]


def test_only_one_module_reads_the_options_that_name_the_databases() -> None:
    front_end = ("commands/", "programs/", "lab/ovn_tools/node_host.py")
    readers = {
        name_of(path)
        for path in SOURCES
        if is_within(name_of(path), front_end) and "pyovn.commands" in path.read_text()
        for node in ast.walk(parsed(path))
        if isinstance(node, ast.Constant) and node.value in ("nb", "sb", "--nb", "--sb")
    }
    # The other module looks for `sb` in the name of a file.
    assert readers == {"pyovn/commands/databases.py", "pyovn/commands/why/history_log.py"}


def test_the_lower_bound_of_each_library_is_the_version_that_is_tested() -> None:
    lists = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["pyovn"].values()
    lowest = {line.partition(",")[0].replace(">=", "==") for lines in lists for line in lines}
    assert lowest <= set((ROOT / "requirements-dev.txt").read_text().splitlines())
