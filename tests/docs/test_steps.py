"""The comparison of shown output notices a page that is out of date."""

import pytest

from tests.docs.steps import play, steps

PAGE = """
## Start

```sh
# on host1 host2
start
```

## Check

```console
host1# sync
$ status
running with pid 12 since 2026-03-02 10:14:55
…
```
"""
OUTPUT = {"sync": "", "status": "running with pid 3456 since 2027-01-01 00:00:01\nmore\n"}


@pytest.fixture
def page(tmp_path):
    path = tmp_path / "page.md"
    path.write_text(PAGE)
    return path


def test_steps_have_their_machines(page):
    assert [step.host for step in steps(page)] == ["host1", "host2", "host1", "$"]


def test_process_ids_and_times_may_differ(page):
    assert play(lambda step: OUTPUT[step.command], page, "Check") == OUTPUT["status"]


@pytest.mark.parametrize("changed", [{"sync": "timed out\n"}, {"status": ""}, {"status": f"not {OUTPUT['status']}"}])
def test_other_output_fails(page, changed):
    with pytest.raises(AssertionError, match="The real output is"):
        play(lambda step: (OUTPUT | changed)[step.command], page, "Check")


def test_renamed_heading_fails(page):
    with pytest.raises(AssertionError, match="no block under Verify"):
        steps(page, "Verify")
