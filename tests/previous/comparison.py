"""Runs a command with both releases, and compares the exit statuses and the keys of JSON output."""

import json
from contextlib import suppress

from tests.previous.corrections import CORRECTIONS
from tests.previous.hosts import old_version


def documents_in(output):
    """The JSON of the whole output, or of each of its lines. There is none in other text."""
    with suppress(ValueError):
        return [json.loads(output)]
    with suppress(ValueError):
        return [json.loads(line) for line in output.splitlines()]
    return []


def keys_of(value, path=""):
    """The paths of all keys, such as `[].results[].line`."""
    keys = set()
    if isinstance(value, dict):
        for key, member in value.items():
            keys.add(f"{path}.{key}")
            keys |= keys_of(member, f"{path}.{key}")
    elif isinstance(value, list):
        for member in value:
            keys |= keys_of(member, f"{path}[]")
    return keys


def corrections_of(command):
    return [each for each in CORRECTIONS if command.startswith(each.command) and each.release == old_version()]


def promised_status(command, old_status):
    for correction in corrections_of(command):
        if not correction.lost_key:
            assert old_status == correction.old_status, f"the correction does not describe {command}"
            return correction.new_status
    return old_status


def promised_keys(command, old_keys):
    lost = {correction.lost_key for correction in corrections_of(command)}
    return {key for key in old_keys if key.rpartition(".")[2] not in lost}


def compare(hosts, command):
    """Returns the result of the new release. `pytest -rP` shows what was compared."""
    old, new = (host.run(command) for host in hosts)
    old_keys = promised_keys(command, keys_of(documents_in(old.stdout)))
    new_keys = keys_of(documents_in(new.stdout))
    print(f"old {old.returncode}, new {new.returncode}, {len(old_keys)} keys: {command}")

    outputs = f"{command}\nold: {old.stdout}{old.stderr}\nnew: {new.stdout}{new.stderr}"
    assert new.returncode == promised_status(command, old.returncode), f"the exit status is wrong: {outputs}"
    assert old_keys <= new_keys, f"{sorted(old_keys - new_keys)} are lost: {outputs}"
    if "--json" in command:
        assert documents_in(old.stdout), f"there is no JSON to compare: {outputs}"
    return new
