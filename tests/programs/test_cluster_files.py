"""The stored files of backups and members, and the merging of the members' revocations."""

import json
import shutil
import zipfile

import pytest

from pyovn.cli.services.settings import Folders
from pyovn.runtime.certificates import Revocation, merged_revocations
from pyovn.services.backup_file import read_backup, write_backup
from pyovn.services.cluster.member import member_file, read_member
from pyovn.services.commands import ServiceError
from tests.api.stored_samples import DATA

BACKUP = DATA / "central-1.backup"


def test_stored_backup_has_the_databases_the_cas_and_the_chassis():
    backup = read_backup(BACKUP)
    assert b'"net0"' in backup.databases["nb"] and b"pssl:6642" in backup.databases["sb"]
    assert backup.files["pki/switchca/cacert.pem.revoked"].startswith("host2 ")
    assert "PRIVATE KEY" in backup.files["pki/controllerca/private/cakey.pem"]
    assert (backup.address, backup.chassis.external_ids["system-id"]) == ("192.0.2.1", "central1")


def test_backup_with_any_flipped_byte_or_cut_is_refused_or_unchanged(tmp_path):
    file = tmp_path / "backup"
    small = read_backup(BACKUP)._replace(databases={"nb": b"north", "sb": b"south"}, files={"a.pem": "a"}, chassis=None)
    write_backup(file, small)
    whole = file.read_bytes()
    flipped = (whole[:at] + bytes([whole[at] ^ 0x41]) + whole[at + 1 :] for at in range(len(whole)))
    refused = 0
    for damaged in (*flipped, *(whole[:end] for end in range(len(whole)))):
        file.write_bytes(damaged)
        try:
            assert read_backup(file) == small
        except ServiceError:
            refused += 1
    assert refused > len(whole)


@pytest.mark.parametrize(
    ("change", "reason"), [({"version": 2}, "later release"), ({"entries": ["etc/../passwd"]}, "damaged")]
)
def test_backup_of_a_later_format_or_with_a_foreign_path_is_refused(tmp_path, change, reason):
    with zipfile.ZipFile(BACKUP) as stored, zipfile.ZipFile(tmp_path / "backup", "w") as changed:
        changed.writestr("manifest.json", json.dumps(json.loads(stored.read("manifest.json")) | change))
        for name in ("nb.db", "sb.db", "etc/../passwd"):
            changed.writestr(name, "")
    with pytest.raises(ServiceError, match=reason):
        read_backup(tmp_path / "backup")


def test_stored_member_is_read_and_a_damaged_one_is_refused(tmp_path):
    folders = Folders(*[str(tmp_path)] * 4)
    assert read_member(folders) is None
    shutil.copy(DATA / "cluster-member-1.json", member_file(folders))
    assert read_member(folders).remotes(6642) == "ssl:192.0.2.1:6642,ssl:192.0.2.2:6642,ssl:192.0.2.3:6642"
    member_file(folders).write_text('{"version": 1}')
    with pytest.raises(ServiceError, match="damaged"):
        read_member(folders)


@pytest.mark.parametrize(
    ("first", "second", "merged"),
    [
        (Revocation(5, ("A",)), Revocation(6), Revocation(6)),
        (Revocation(5), Revocation(5, ("A",)), Revocation(5, ("A",))),
        (Revocation(5, ("B",)), Revocation(5, ("A",)), Revocation(5, ("A", "B"))),
    ],
)
def test_members_agree_on_a_revocation_in_either_order(first, second, merged):
    assert merged_revocations({"h": first}, {"h": second}) == {"h": merged}
    assert merged_revocations({"h": second}, {"h": first}) == {"h": merged}
