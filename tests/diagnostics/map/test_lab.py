"""Tests the map that the `map` command opens at the lab's prompt."""

from __future__ import annotations

import json
import subprocess
import sys
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.waiting import PATIENCE_S

pytestmark = pytest.mark.long


@pytest.mark.essential
def test_map_shows_changes_made_at_the_lab_prompt_and_ends_with_the_lab():
    command = [Path(sys.executable).parent / "pyovn", "lab", "--json"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as lab:

        def typed(line):
            print(line, file=lab.stdin, flush=True)
            return json.loads(lab.stdout.readline())["out"]

        def get(path):
            browser = HTTPConnection(address, timeout=PATIENCE_S)
            try:
                browser.request("GET", path)
                return json.load(browser.getresponse())
            finally:
                browser.close()

        address = urlsplit(typed("map")).netloc
        assert get("/why?from=vm1&to=db1")["reached"]
        typed("ovn-nbctl --wait=hv acl-add db to-lport 6 'icmp4.tpye == 8' allow -- acl-add db to-lport 5 ip drop")
        assert "to-lport 5 drop" in get("/state")["picture"]
        found = get("/why?from=vm1&to=db1&traffic=icmp")
        assert not found["reached"] and found["stop"] == "no request 3"
        assert [label for label, _ in found["sections"]][:4] == ["no", "path", "row", "fix"]
    assert lab.returncode == 0
