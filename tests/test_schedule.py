"""The lists that assign tests to `make quick`, `make test` and `make test-long`."""

from pathlib import Path

from tests import schedule

ROOT = Path(__file__).resolve().parent.parent


def exists(prefix):
    file, _, function = prefix.partition("::")
    return (ROOT / file).is_file() and f"def {function}" in (ROOT / file).read_text()


def test_every_test_listed_in_the_schedule_exists():
    """A renamed test would otherwise move into `make quick` unnoticed."""
    listed = (*schedule.LONG, *schedule.WHOLE_NETWORKS, *schedule.FIRST_SEEDS, *schedule.SAMPLED, *schedule.NOT_QUICK.read_text().split())
    assert [prefix for prefix in listed if not exists(prefix)] == []
