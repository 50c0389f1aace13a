"""The assignment of tests to `make quick`, `make test` and `make test-long`."""

from types import SimpleNamespace

import pytest

from tests import schedule


class Cache(dict):
    set = dict.__setitem__


class Item:
    def __init__(self, nodeid, *markers, marked=None):
        self.nodeid, self.markers = nodeid, {marker.name: marker for marker in markers}
        self.marked = marked or self

    def get_closest_marker(self, name):
        return self.markers.get(name)

    def iter_markers_with_node(self, name):
        if name in self.markers:
            yield self.marked, self.markers[name]

    def add_marker(self, marker):
        self.markers[marker.name] = marker


@pytest.mark.parametrize(("marker", "short"), [(pytest.mark.sampled, [0, 4, 8]), (pytest.mark.sampled(step=5), [0, 5])])
def test_cases_that_a_sample_leaves_out_are_long(marker, short):
    items = [Item(f"file::test[{number}]", marker) for number in range(10)]
    schedule.add_markers(items, Cache())
    assert [number for number, item in enumerate(items) if "long" not in item.markers] == short


def test_sample_of_a_file_counts_the_cases_of_all_its_functions():
    file = SimpleNamespace(nodeid="file")
    items = [Item(f"file::test{number // 2}[{number}]", pytest.mark.sampled, marked=file) for number in range(10)]
    schedule.add_markers(items, Cache())
    assert [number for number, item in enumerate(items) if "long" not in item.markers] == [0, 4, 8]


def test_function_is_quick_unless_its_last_run_was_slow():
    cache = Cache()
    for durations in ({"slow": 1, "improved": 1}, {"improved": 0.001}):
        schedule.record_durations([SimpleNamespace(nodeid=f"{name}[0]", duration=seconds) for name, seconds in durations.items()], cache)
    items = [Item("slow[1]"), Item("improved[1]"), Item("new"), Item("marked", pytest.mark.long)]
    schedule.add_markers(items, cache)
    assert [item.nodeid for item in items if "quick" in item.markers] == ["improved[1]", "new"]
