"""Lists logical flows: lflow-list, dump-flows and count-flows (ovn-sbctl(8), "Logical Flow Commands")."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.program import Family
from pyovn.cli.ctl.records import find_record
from pyovn.cli.sbctl.rules import Rules, rules_of
from pyovn.ovsdb.data.types import HEX

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Logical flow commands")

COLUMNS = (
    "logical_datapath",
    "logical_dp_group",
    "pipeline",
    "table_id",
    "priority",
    "match",
    "actions",
    "external_ids",
)
PIPELINES = ("ingress", "egress")


class Placed:
    """A pair of a logical flow and one of its datapaths, with the sort key for lflow-list."""

    __slots__ = ("datapath", "flow", "order")

    def __init__(self, datapath: Row, flow: Row) -> None:
        self.datapath = datapath
        self.flow = flow
        name = datapath["external_ids"].get("name", "")
        place = PIPELINES.index(flow["pipeline"]), flow["table_id"], -flow["priority"]
        self.order = (name, datapath.uuid, *place, flow["match"], flow["actions"])


def datapath_name(datapath: Row) -> str:
    """Format a datapath as `"NAME" aka "OTHER" (UUID)`."""
    ids = datapath["external_ids"]
    names = [f'"{ids[key]}"' for key in ("name", "name2") if key in ids]
    return " aka ".join(names) + f" ({datapath.uuid})"


def uuid_beginning(text: str) -> str:
    """Normalize a full or abbreviated uuid for prefix matching: lower case, without 0x or leading zeros."""
    digits = text.removeprefix("0x")
    if (
        not digits
        or len(digits) > 36
        or not all(c in HEX or (c == "-" and i in (8, 13, 18, 23)) for i, c in enumerate(digits))
    ):
        raise CommandError(f"{text} is not a UUID or the beginning of a UUID")
    return digits.lower().lstrip("0")


def flows_of(sb: Rows, datapath: Row) -> list[Row]:
    """The flows of one datapath, direct ones and those of its datapath groups."""
    flows = sb.find("Logical_Flow", "logical_datapath", datapath.uuid, *COLUMNS)
    for group in sb.holding("Logical_DP_Group", "datapaths", datapath.uuid):
        flows += sb.find("Logical_Flow", "logical_dp_group", group.uuid, *COLUMNS)
    return flows


def placed(sb: Rows, datapath: Row | None) -> list[Placed]:
    """Each logical flow, once for each of its datapaths, sorted for lflow-list. With `datapath`, only that datapath's
    flows.
    """
    if datapath is not None:
        sb.fetch([datapath], ("external_ids",))
        return sorted((Placed(datapath, flow) for flow in flows_of(sb, datapath)), key=lambda one: one.order)
    datapaths = {row.uuid: row for row in sb.all("Datapath_Binding", "external_ids")}
    groups = {row.uuid: row["datapaths"] for row in sb.all("Logical_DP_Group", "datapaths")}
    pairs = []
    for flow in sb.all("Logical_Flow", *COLUMNS):
        datapath_uuids = [flow["logical_datapath"]] if flow["logical_datapath"] else []
        datapath_uuids += groups.get(flow["logical_dp_group"], [])
        pairs += [Placed(datapaths[uuid], flow) for uuid in datapath_uuids if uuid in datapaths]
    return sorted(pairs, key=lambda one: one.order)


def chosen(sb: Rows, arguments: tuple[str, ...]) -> tuple[Row | None, list[str]]:
    """The datapath, if the first argument names one, and the abbreviated uuids of the flows to list."""
    datapath = find_record(sb, sb.schema.tables["Datapath_Binding"], arguments[0]) if arguments else None
    return datapath, [uuid_beginning(text) for text in (arguments[1:] if datapath is not None else arguments)]


def flow_line(flow: Row, with_uuid: bool) -> str:
    ident = f"uuid=0x{flow.uuid[:8]}, " if with_uuid else ""
    stage = flow["external_ids"].get("stage-name", "")
    return (
        f"  {ident}table={flow['table_id']:<2}({stage:<19}), priority={flow['priority']:<5}, "
        f"match=({flow['match']}), action=({flow['actions']})\n"
    )


def listing(sb: Rows, datapath: Row | None, wanted: list[str], rules: Rules, with_uuid: bool) -> str:
    """Format the logical flows under a heading for each datapath and pipeline. With --ovs, each is followed by its
    OpenFlow flows.
    """
    lines: list[str] = []
    heading = ""
    for pair in placed(sb, datapath):
        if wanted and not pair.flow.uuid.lstrip("0").startswith(tuple(wanted)):
            continue
        current_heading = f"Datapath: {datapath_name(pair.datapath)}  Pipeline: {pair.flow['pipeline']}\n"
        if current_heading != heading:
            heading = current_heading
            lines.append(heading)
        lines.append(flow_line(pair.flow, with_uuid) + rules.of(pair.flow))
    return "".join(lines)


@family.with_usage("[DATAPATH] [LFLOW...]")
def lflow_list(
    sb: Rows,
    *arguments: str,
    uuid: bool = False,
    ovs: str | bool = False,
    stats: bool = False,
    vflows: str | bool = False,
) -> str:
    """Print the logical flows of DATAPATH or of all datapaths, by pipeline and table."""
    datapath, wanted = chosen(sb, arguments)
    rules = rules_of(sb, ovs, stats)
    text = listing(sb, datapath, wanted, rules, uuid)
    if vflows is False:
        return text
    from pyovn.cli.sbctl.vflows import sections

    return text + sections(sb, datapath, rules, uuid)


@family.with_usage("[DATAPATH] [LFLOW...]")
def dump_flows(
    sb: Rows,
    *arguments: str,
    uuid: bool = False,
    ovs: str | bool = False,
    stats: bool = False,
    vflows: str | bool = False,
) -> str:
    """Same as lflow-list."""
    text: str = lflow_list(sb, *arguments, uuid=uuid, ovs=ovs, stats=stats, vflows=vflows)
    return text


@family.command
def count_flows(sb: Rows, datapath: str = "") -> str:
    """Print the number of logical flows in each table of DATAPATH."""
    binding = find_record(sb, sb.schema.tables["Datapath_Binding"], datapath) if datapath else None
    flows = [] if datapath and binding is None else placed(sb, binding)
    counts: dict[tuple[str, str], dict[str, int]] = {}
    for pair in flows:
        stage = f"  table={pair.flow['table_id']:<2}({pair.flow['external_ids'].get('stage-name', ''):<19})"
        stages = counts.setdefault((datapath_name(pair.datapath), pair.flow["pipeline"]), {})
        stages[stage] = stages.get(stage, 0) + 1
    lines = []
    for (name, pipeline), stages in counts.items():
        lines.append(f"Datapath: {name}  Pipeline: {pipeline}\n")
        lines += [f"{stage} lflows={count}\n" for stage, count in stages.items()]
        lines.append(
            f"Total number of logical flows in the datapath {name} Pipeline: {pipeline} = {sum(stages.values())}\n\n"
        )
    return "".join([*lines, f"Total number of logical flows = {len(flows)}\n"])
