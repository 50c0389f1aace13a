"""ACLs of switches and port groups: acl-add, acl-del, acl-list (ovn-nbctl(8), "ACL Commands")."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.program import Family
from pyovn.cli.ctl.records import find_record
from pyovn.cli.ctl.rows import Children
from pyovn.cli.nbctl.find import by_name_or_uuid, find_switch, is_integer
from pyovn.core.number import leading_integer
from pyovn.ovsdb.data.types import is_uuid

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.cli.ctl.rows import Row, Rows

family = Family("ACL commands")

ACTIONS = ("allow", "allow-related", "allow-stateless", "drop", "reject", "pass")
SEVERITIES = ("alert", "warning", "notice", "info", "debug")
DIRECTIONS = ("from-lport", "to-lport")
COLUMNS = (
    "direction",
    "priority",
    "match",
    "action",
    "log",
    "name",
    "severity",
    "meter",
    "label",
    "tier",
    "options",
    "sample_new",
)


def direction_of(text: str) -> str:
    """Parse a direction, to-lport or from-lport. Only the first letter is significant."""
    for direction in DIRECTIONS:
        if text and direction.startswith(text[0]):
            return direction
    raise CommandError(f'{text}: direction must be "to-lport" or "from-lport"')


def priority_of(text: str) -> int:
    """Parse a priority from 0 to 32767."""
    number = leading_integer(text)
    if number is None or not 0 <= number <= 32767:
        raise CommandError(f"{text}: priority must in range 0...32767")
    return number


def entity_of(nb: Rows, name: str, kind: str | None) -> Row:
    """The switch or port group with this name or uuid; `kind` is the value of --type."""
    if kind not in (None, "switch", "port-group"):
        raise CommandError(f"Invalid value '{kind}' for option --type")
    group = by_name_or_uuid(nb, "Port_Group", name) if kind != "switch" else None
    switch = find_switch(nb, name) if kind != "port-group" else None
    if group is not None and switch is not None and not is_uuid(name):
        raise CommandError(
            f"Same name '{name}' exists in both port-groups and logical switches. "
            "Specify --type=port-group or switch, or use a UUID."
        )
    if group is not None:
        return group
    if switch is not None:
        return switch

    if kind is None:
        raise CommandError(f"'{name}' is not found for port-group or switch.")
    noun = "switch" if kind == "switch" else "port group"
    raise CommandError(f"{name}: {noun} name not found")


def order(acl: Row) -> tuple[int, int, str]:
    """Sort key for listing QoS rules: direction, descending priority, match."""
    return DIRECTIONS.index(acl["direction"]), -acl["priority"], acl["match"]


def rule_keys(rule: Row) -> list[tuple[Any, ...]]:
    """An ACL or QoS rule is found by nothing, by its direction, or by its direction, priority and match."""
    key = rule["direction"], rule["priority"], rule["match"]
    return [(), key[:1], key]


ACLS = Children("acls", "ACL", ("direction", "priority", "match", "tier"), rule_keys)


def acl_order(acl: Row) -> tuple[Any, ...]:
    """Sort key that lists ACLs in the order of their evaluation."""
    is_after_lb = acl["options"].get("apply-after-lb") == "true"
    return acl["direction"], is_after_lb, acl["tier"], -acl["priority"], acl["match"]


@family.with_usage("{SWITCH | PORTGROUP}", maximum=2)
def acl_list(nb: Rows, entity: str, *_more: str, all_: bool = False, type_: str | None = None) -> str:
    """Print the ACLs of SWITCH or PORTGROUP in the order of evaluation."""
    owner = entity_of(nb, entity, type_)
    text = acls_text(nb, owner, "")
    if not all_ or owner.table.name != "Logical_Switch":
        return text

    ports = set(owner["ports"])
    groups = [group for group in nb.all("Port_Group", "name", "ports", "acls") if ports & set(group["ports"])]
    for group in sorted(groups, key=lambda group: str(group["name"])):
        text += acls_text(nb, group, f" [{group['name']}]")
    return text


def acls_text(nb: Rows, owner: Row, suffix: str) -> str:
    """One line for each ACL of a switch or port group, each ending in `suffix`."""
    acls = nb.rows("ACL", owner["acls"], *COLUMNS, "sample_est", "network_function_group")
    return "".join(f"{acl_line(nb, acl)}{suffix}\n" for acl in sorted(acls, key=acl_order))


def acl_line(nb: Rows, acl: Row) -> str:
    line = f"{acl['direction']:>10} {acl['priority']:5} ({acl['match']}) {acl['action']}"
    group = nb.one("Network_Function_Group", acl["network_function_group"], "name")
    if group is not None:
        line += f" network-function-group={group['name']}"
    if acl["log"]:
        details = []
        if acl["name"]:
            details.append(f"name={acl['name']}")
        if acl["severity"]:
            details.append(f"severity={acl['severity']}")
        if acl["meter"]:
            details.append(f'meter="{acl["meter"]}"')
        line += f" log({','.join(details)})"
    if acl["label"]:
        line += f" label={acl['label']}"
    line += f" [tier {acl['tier']}]"
    if acl["options"].get("apply-after-lb") == "true":
        line += " [after-lb]"
    for column in ("sample_new", "sample_est"):
        if acl[column]:
            line += f" {column}={acl[column]}"
    return line


def label_of(text: str, action: str) -> int:
    """Parse the value of --label, which only actions that allow the packet accept."""
    if action not in ("allow", "allow-related"):
        raise CommandError('label can only be set with actions "allow" or "allow-related"')
    if not is_integer(text) or not 0 <= int(text) <= 0xFFFFFFFF:
        raise CommandError(f"{text}: label must in range 0...4294967295")
    return int(text)


def tier_of(text: str) -> int:
    if not is_integer(text):
        raise CommandError(f"Invalid tier {text}")
    return int(text)


@family.with_usage(
    "{SWITCH | PORTGROUP} DIRECTION PRIORITY MATCH ACTION [NETWORK-FUNCTION-GROUP]", minimum=5, maximum=7
)
def acl_add(
    nb: Rows,
    entity: str,
    direction: str,
    priority: str,
    match: str,
    *action_and_group: str,
    log: bool = False,
    may_exist: bool = False,
    type_: str | None = None,
    name: str | None = None,
    severity: str | None = None,
    meter: str | None = None,
    label: str | None = None,
    apply_after_lb: bool = False,
    tier: str | None = None,
    sample_new: str | None = None,
    sample_est: str | None = None,
) -> None:
    """Add an ACL to SWITCH or PORTGROUP."""
    owner = entity_of(nb, entity, type_)
    action, *group = action_and_group[:2]
    columns: dict[str, Any] = {"direction": direction_of(direction), "priority": priority_of(priority), "match": match}
    if action not in ACTIONS:
        listed = '"allow", "allow-related", "allow-stateless", "drop", and "reject"'
        raise CommandError(f"{action}: action must be one of {listed}")
    columns["action"] = action
    if severity is not None and severity not in SEVERITIES:
        raise CommandError(f"bad severity: {severity}")

    log_options = {"name": name, "severity": severity, "meter": meter}
    log_columns = {column: value for column, value in log_options.items() if value is not None}
    columns |= log_columns
    if log or log_columns:
        columns["log"] = True

    if label is not None:
        columns["label"] = label_of(label, action)
    if apply_after_lb:
        columns["options"] = {"apply-after-lb": "true"}
    if tier is not None:
        columns["tier"] = tier_of(tier)
    if group:
        columns["network_function_group"] = group_of(nb, group[0]).uuid
    if sample_new is not None:
        columns["sample_new"] = sample_of(nb, "--sample-new", sample_new).uuid
    if sample_est is not None:
        columns["sample_est"] = sample_of(nb, "--sample-est", sample_est).uuid

    if has_acl(nb, owner, columns):
        if may_exist:
            return
        raise CommandError(f"Same ACL already existed on the ls {entity}.")
    acl = nb.new("ACL", **columns)
    owner.insert("acls", [acl.uuid])


def group_of(nb: Rows, name: str) -> Row:
    """The network function group with this name or uuid."""
    group = by_name_or_uuid(nb, "Network_Function_Group", name)
    if group is None:
        raise CommandError(f"{name}: network function group {'UUID' if is_uuid(name) else 'name'} not found")
    return group


def sample_of(nb: Rows, option: str, uuid: str) -> Row:
    """The Sample row that an option names."""
    if not is_uuid(uuid) and not uuid.startswith("@"):
        raise CommandError(f'invalid {option}: "{uuid}" is not a valid UUID')
    row = find_record(nb, nb.schema.tables["Sample"], uuid)
    if row is None:
        raise CommandError(f"invalid {option}: {uuid}")
    return row


def has_acl(nb: Rows, owner: Row, columns: dict[str, Any]) -> bool:
    """Whether a switch or port group already has an ACL with this direction, priority, match and tier."""
    acls = nb.children(owner, ACLS, (columns["direction"], columns["priority"], columns["match"]))
    return any(acl["tier"] == columns.get("tier", 0) for acl in acls)


@family.with_usage("{SWITCH | PORTGROUP} [DIRECTION [PRIORITY MATCH]]", minimum=1, maximum=4)
def acl_del(nb: Rows, entity: str, *which: str, type_: str | None = None, tier: str | None = None) -> None:
    """Remove ACLs: all, those of a direction, or one."""
    owner = entity_of(nb, entity, type_)
    tier_number = tier_of(tier) if tier is not None else None
    if not which and tier_number is None:
        owner["acls"] = []
        return

    key: tuple[Any, ...] = (direction_of(which[0]),) if which else ()
    if len(which) == 2:
        priority_of(which[1])  # An invalid priority is reported first.
        raise CommandError("cannot specify priority without match")
    if len(which) == 3:
        key += priority_of(which[1]), which[2]

    for acl in nb.children(owner, ACLS, key):
        if tier_number is None or acl["tier"] == tier_number:
            owner.remove("acls", [acl.uuid])
