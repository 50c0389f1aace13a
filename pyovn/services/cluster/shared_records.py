"""The records that the members share through `SB_Global.external_ids`, which hosts can read but not write.

    ovn-revoked-host2       = "1799215200"                 an entry of the revocation list
    ovn-issued-5F0C…        = "host3 1799215260 2114575260"  a host's certificate, by its serial number
    ovn-client-cms.77A1…    = "-----BEGIN CERTIFICATE…"    the CA of a northbound client
    ovn-member-192.0.2.2    = "central2"                   a member's name
    ovn-renewed             = "1799215300"                 the time of the last `renew-central`
    ovn-contact             = "1799215400123456789"        the time at which a member last proved its majority
    ovn-remotes             = "ssl:192.0.2.1:6642,…"       the remotes that hosts follow

Each member also has the first three kinds in its files. These records only grow, so `exchange` merges the two sides in
both directions, and a member that was down catches up. If two members write one key at once, the next exchange repairs
it.
"""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Iterator, Mapping

from pyovn.cli import operations as ops
from pyovn.runtime.certificates import Certificate, Revocation, merged_revocations
from pyovn.services.authorities import Authorities
from pyovn.services.invitation import HOST_NAME
from pyovn.services.northbound_clients import NorthboundClients
from pyovn.services.southbound import Southbound

REVOKED = "ovn-revoked-"
ISSUED = "ovn-issued-"
CLIENT = "ovn-client-"
MEMBER = "ovn-member-"
RENEWED = "ovn-renewed"
CONTACT = "ovn-contact"


def read_records(southbound: Southbound) -> dict[str, str]:
    (result,) = southbound.transact(ops.select("SB_Global", columns=["external_ids"]))
    return {key: value for row in result["rows"] for key, value in row["external_ids"][1]}


def write_records(southbound: Southbound, changed: Mapping[str, str], deleted: Collection[str] = ()) -> None:
    if changed or deleted:
        delete = ["external_ids", "delete", ["set", [*{*changed, *deleted}]]]
        insert = ["external_ids", "insert", ["map", [*changed.items()]]]
        southbound.transact(ops.mutate("SB_Global", (), delete, insert))


def catch_up(southbound: Southbound) -> None:
    """Wait until this member has all earlier changes of its cluster; `ServiceError` if it has no majority.

    Only a write shows that. A member answers a read from its own copy, and notices only after some seconds that it has
    been cut off.
    """
    write_records(southbound, {CONTACT: str(time.time_ns())})


def with_prefix(records: Mapping[str, str], prefix: str) -> dict[str, str]:
    """The records of one kind, by the rest of their keys."""
    return {key.removeprefix(prefix): value for key, value in records.items() if key.startswith(prefix)}


def exchange(southbound: Southbound, authorities: Authorities) -> dict[str, Revocation]:
    """Give the files and the database each other's records; returns the revocations that are new to this member."""
    records = read_records(southbound)
    clients = NorthboundClients(authorities)
    with authorities.locked():
        before = authorities.revocations()
        revocations = merged_revocations(before, dict(_revocations_in(records)))
        authorities.record_issued(_certificates_in(records))
        if revocations != before:
            authorities.store(revocations)
        clients.record(with_prefix(records, CLIENT))
        own = {REVOKED + name: " ".join((str(until), *kept)) for name, (until, kept) in revocations.items()}
        own |= {ISSUED + each.serial: f"{each.name} {each.begins} {each.ends}" for each in authorities.issued()}
        own |= {CLIENT + label: text for label, text in clients.texts().items()}
    write_records(southbound, {key: value for key, value in own.items() if records.get(key) != value})
    return {name: entry for name, entry in revocations.items() if entry != before.get(name)}


def _revocations_in(records: Mapping[str, str]) -> Iterator[tuple[str, Revocation]]:
    for name, value in with_prefix(records, REVOKED).items():
        if HOST_NAME.match(name) and re.fullmatch(r"\d{1,12}( [0-9A-F]+)*", value, re.ASCII):
            until, *kept = value.split()
            yield name, Revocation(int(until), tuple(kept))


def _certificates_in(records: Mapping[str, str]) -> Iterator[Certificate]:
    for serial, value in with_prefix(records, ISSUED).items():
        if serial.isalnum() and (fields := re.fullmatch(r"(\S+) (\d{1,12}) (\d{1,12})", value, re.ASCII)):
            yield Certificate(fields[1], serial, int(fields[2]), int(fields[3]))
