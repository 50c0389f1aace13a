"""Guides end with a check, and the lists of labels are complete."""

import re

import pytest

from pyovn.diagnostics.tools.policy.difference import ChangeKind
from tests.docs.pages import DOCS, ROOT, prose
from tests.docs.steps import steps


def name_of(page):
    return str(page.relative_to(DOCS))


@pytest.mark.parametrize("page", sorted(DOCS.glob("guides/*.md")), ids=name_of)
def test_guide_ends_with_a_check_and_its_output(page):
    assert re.findall(r"^#+ (.*)", prose(page), re.M)[-1] == "Check the result"
    assert any(step.shown for step in steps(page, "Check the result"))


@pytest.mark.parametrize(
    ("module", "pattern"),
    [
        ("cli/answers/text.py", r'"([\w ]+)": (?:\[|answer\.|removal\.)'),
        ("commands/why/history_text.py", r'\("(\w+)", (?:\(|history\.|some)'),
    ],
)
def test_every_label_of_an_answer_is_explained(module, pattern):
    labels = re.findall(pattern, (ROOT / "pyovn" / module).read_text())
    text = prose(DOCS / "reference/why.md") + prose(DOCS / "guides/history.md")
    assert labels
    assert [label for label in labels if f"`{label}`" not in text] == []


def test_every_label_of_a_preview_is_explained():
    page = prose(DOCS / "guides/acls.md")
    assert [kind for kind in ChangeKind if f"`{kind}`" not in page] == []
