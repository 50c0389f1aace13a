"""The databases that were recorded in real clouds, and a way to change their rows."""

from pathlib import Path

from tests.diagnostics.clouds import recorded_zone
from tests.diagnostics.clouds.recorded_zone import Zone

RECORDINGS = Path(__file__).with_name("recordings")
NEUTRON = Zone(RECORDINGS / "openstack/databases/14", "central")


def edit_northbound(monkeypatch, table, edit):
    """Change the recorded rows of a table, and leave the southbound database as it is."""
    read = recorded_zone.rows_in
    monkeypatch.setattr(
        recorded_zone,
        "rows_in",
        lambda *file: [each._replace(new=edit(each.new)) if each.table is table else each for each in read(*file)],
    )
