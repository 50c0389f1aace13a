"""The assignment of tests to `make quick`, `make test` and `make test-long`."""

from types import SimpleNamespace

import pytest

from tests import durations, schedule


class Cache(dict):
    set = dict.__setitem__


class Item:
    def __init__(self, nodeid, *markers, **parameters):
        self.nodeid = nodeid
        self.markers = {marker.name: marker for marker in markers}
        self.callspec = SimpleNamespace(params=parameters)

    def get_closest_marker(self, name):
        return self.markers.get(name)

    def add_marker(self, marker):
        self.markers[marker.name] = marker


@pytest.mark.parametrize(("marker", "short"), [(pytest.mark.sampled, [0, 4, 8]), (pytest.mark.sampled(step=5), [0, 5])])
def test_seeds_that_a_sample_leaves_out_are_long(marker, short):
    items = [Item(f"file::test[{seed}]", marker, seed=seed) for seed in range(10)]
    schedule.add_markers(items, Cache())
    assert [seed for seed, item in enumerate(items) if "long" not in item.markers] == short


def test_sample_keeps_every_combination_of_the_other_parameters():
    items = [
        Item(f"file::test[{name}-{seed}]", pytest.mark.sampled, name=name, seed=seed)
        for name in "abc"
        for seed in range(3)
    ]
    schedule.add_markers(items, Cache())
    assert [item.nodeid for item in items if "long" not in item.markers] == [
        "file::test[a-0]",
        "file::test[b-0]",
        "file::test[c-0]",
    ]


def test_function_without_seeds_cannot_be_sampled():
    with pytest.raises(pytest.UsageError, match="has no parameter `seed`"):
        schedule.add_markers([Item("file::test[a]", pytest.mark.sampled, name="a")], Cache())


def test_ci_runs_the_essential_tests_and_those_that_are_only_too_slow_for_make_test():
    mark = pytest.mark
    items = [Item("long", mark.long), Item("essential", mark.long, mark.essential), Item("ci_only", mark.ci_only)]
    items.append(Item("long in a ci_only file", mark.ci_only, mark.long))
    items += [Item(f"sampled[{seed}]", mark.long, mark.essential, mark.sampled, seed=seed) for seed in range(2)]
    schedule.add_markers(items, Cache())
    assert all("long" in item.markers for item in items)
    assert [item.nodeid for item in items if "compiled" in item.markers] == ["essential", "ci_only", "sampled[0]"]


def test_ci_runs_a_fixed_sample_of_each_function_that_is_essential_with_a_step():
    markers = pytest.mark.long, pytest.mark.essential(step=3)
    items = [Item(f"{function}[{case}]", *markers) for function in "ab" for case in range(4)]
    schedule.add_markers(items, Cache())
    assert [item.nodeid for item in items if "compiled" in item.markers] == ["a[0]", "a[3]", "b[0]", "b[3]"]


def test_parts_of_the_long_tests_cover_each_file_once_and_take_about_the_same_time():
    test_ids = [f"file{file}::test[{case}]" for file in range(100) for case in range(file)]
    parts = durations.divide(test_ids, {"file99": 6.0, "file98": 0.1})
    assert sorted(file for part in parts for file in part) == sorted(f"file{file}" for file in range(1, 100))
    assert all(0.9 * durations.PART_S < part.total() <= durations.PART_S for part in parts)


def test_function_is_quick_unless_its_last_run_was_slow():
    cache = Cache()
    for measured in ({"slow": 1, "improved": 1}, {"improved": 0.001}):
        schedule.record_durations(
            [SimpleNamespace(nodeid=f"{name}[0]", duration=seconds) for name, seconds in measured.items()], cache
        )
    items = [Item("slow[1]"), Item("improved[1]"), Item("new"), Item("marked", pytest.mark.long)]
    schedule.add_markers(items, cache)
    assert [item.nodeid for item in items if "quick" in item.markers] == ["improved[1]", "new"]
