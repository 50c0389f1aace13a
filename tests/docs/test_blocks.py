"""Every command block of the README, the tutorials and the guides belongs to a test that runs it."""

import pytest

from tests.docs.pages import PAGES, ROOT, sections

RUN_WHOLE = {
    "docs/guides/acls.md": "tests/docs/test_network_guides.py",
    "docs/guides/apply.md": "tests/docs/test_apply_guide.py",
    "docs/guides/cloud-copy.md": "tests/docs/test_cloud_guides.py",
    "docs/guides/openstack.md": "tests/docs/test_cloud_guides.py",
    "docs/guides/gateways.md": "tests/docs/test_network_guides.py",
    "docs/guides/health-checks.md": "tests/docs/test_network_guides.py",
    "docs/guides/history.md": "tests/docs/test_examples.py",
    "docs/tutorials/lab.md": "tests/lab/test_docs.py",
    "docs/guides/testing.md": "tests/lab/test_testing_guide.py",
    "docs/guides/provider-network.md": "tests/integration/test_guides.py",
}
"""For each page that one test file runs completely, that file. For other pages, the tests name the headings whose
blocks they run.
"""
BY_HEADING = (
    "tests/docs/test_examples.py",
    "tests/docs/test_apply_guide.py",
    "tests/docs/test_network_guides.py",
    "tests/docs/test_cloud_guides.py",
    "tests/diagnostics/probe/test_page.py",
    "tests/diagnostics/traffic/test_*.py",
    "tests/diagnostics/zones/test_archives.py",
    "tests/lab/test_docs.py",
    "tests/integration/test_clusters_page.py",
    "tests/clouds/test_frr.py",
    "tests/clients/*.py",
    "tests/older/test_newer_schemas.py",
    "tests/integration/readers.py",
    "tests/integration/test_g*.py",
    "tests/integration/test_invited_*.py",
)
WITH_COMMANDS = [
    str(page.relative_to(ROOT))
    for page in PAGES
    if page.parent in (ROOT, ROOT / "docs/tutorials", ROOT / "docs/guides")
]


def sources_of_tests_for(page):
    """The test files that name a page, and those that import them.

    Others do not count, because several pages have the same headings.
    """
    files = [file.relative_to(ROOT) for pattern in BY_HEADING for file in ROOT.glob(pattern)]
    texts = {".".join(file.with_suffix("").parts): (ROOT / file).read_text() for file in files}
    marks = [f'"{page}"', *(f"from {module} import" for module, text in texts.items() if f'"{page}"' in text)]
    is_client = page == "docs/guides/clients.md"  # The fixture `machine` of tests/clients/ follows this page.
    return "".join(
        text
        for text in texts.values()
        if any(mark in text for mark in marks) or (is_client and "tests.clients" in text)
    )


@pytest.mark.parametrize("page", WITH_COMMANDS)
def test_every_code_block_of_the_page_is_run_by_a_test(page):
    if page in RUN_WHOLE:
        assert page in (ROOT / RUN_WHOLE[page]).read_text()
        return
    tests = sources_of_tests_for(page)
    assert tests
    assert [
        heading for heading, _, _ in sections(page) if f'"{heading}"' not in tests and f"'{heading}'" not in tests
    ] == []


def test_every_other_page_that_shows_output_has_a_test():
    others = {str(page.relative_to(ROOT)) for page in PAGES if page.parent.name in ("concepts", "reference")}
    with_output = [page for page in others if any(language == "console" for _, language, _ in sections(page))]
    assert [page for page in with_output if not sources_of_tests_for(page)] == []
