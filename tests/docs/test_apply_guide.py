"""The pages about topology files: the guide runs in the lab, and the reference has every key."""

import re

from pyovn.lab import load
from pyovn.topology import file
from tests.docs.pages import ROOT, sections
from tests.docs.reader import Reader
from tests.docs.steps import play, steps
from tests.topology.bed import Bed

GUIDE = "docs/guides/apply.md"
TUTORIAL = "docs/tutorials/getting-started.md"
REFERENCE = "docs/reference/topology.md"


def toml_under(page, wanted):
    return [code for heading, language, code in sections(page) if (heading, language) == (wanted, "toml")]


def test_guide_can_be_typed_into_the_lab(tmp_path):
    (written,) = steps(GUIDE, "Write the file")
    (tmp_path / "net.toml").write_text(written.shown)
    play(Reader(load("hosts = 2\nphysical.physnet1 = {}"), tmp_path), GUIDE)


def test_file_of_the_tutorial_describes_the_rows_of_its_commands():
    scripts = "".join(code for _, language, code in sections(TUTORIAL) if language == "sh")
    lines = [line for line in re.findall(r"(?m)^ovn-nbctl (?:--wait=hv )?(.*)", scripts) if "wait-until" not in line]
    bed = Bed(*lines)
    before = bed.contents()
    (text,) = toml_under(TUTORIAL, "The same network as a file")
    bed.apply(text, "--adopt")
    fresh = Bed()
    fresh.apply(text)
    assert bed.contents() == fresh.contents() == before


def test_reference_has_every_key_and_its_commands_work():
    page = (ROOT / REFERENCE).read_text()
    parts = [form for name, form in vars(file).items() if name.endswith("Part") and name != "Part"]
    keys = {*file.KEYS, *(key for form in parts for key in form.__struct_fields__)}
    assert [key for key in keys if not re.search(rf"[`.\[]{key}[`.]", page)] == []
    (commands,) = toml_under(REFERENCE, "Commands")
    assert "+ rule of switch shop" in Bed().apply(commands + "[switch.shop]")
