"""`pyovn manual` finds the site, and opens it. tests/docs/test_site.py reads the site itself."""

import webbrowser

import pytest

from pyovn.programs.pyovn import run
from pyovn.programs.subcommands import manual


def create(path):
    path.parent.mkdir(parents=True)
    path.touch()
    return path


@pytest.fixture
def opened(tmp_path, monkeypatch):
    """The addresses that the browser got, on a machine whose directories are all in `tmp_path`."""
    addresses = []

    def open_page(address):
        addresses.append(address)
        return True

    monkeypatch.setattr(manual, "CHECKOUT", tmp_path / "checkout")
    monkeypatch.setattr(manual, "PREFIXES", (tmp_path / "prefix", tmp_path / "usr"))
    monkeypatch.setattr(webbrowser, "open", open_page)
    return addresses


def test_manual_of_the_installation_comes_before_that_of_the_system(tmp_path, opened):
    pages = []
    for prefix in ("usr", "prefix"):
        pages.append(create(tmp_path / prefix / "share/doc/pyovn/site/index.html").as_uri())
        assert run(["manual"]) == 0
    assert opened == pages


def test_checkout_uses_only_its_own_site(tmp_path, opened, capsys):
    create(tmp_path / "usr/share/doc/pyovn/site/index.html")
    create(tmp_path / "checkout/docs/site/mkdocs.yml")
    assert run(["manual"]) == 1
    assert f"run `make docs` in {tmp_path}/checkout\n" in capsys.readouterr().err
    page = create(tmp_path / "checkout/build/site/index.html")
    assert (run(["manual", "--path"]), capsys.readouterr().out, opened) == (0, f"{page}\n", [])


def test_installation_without_the_site_says_how_to_get_it(opened, capsys):
    assert (run(["manual"]), opened) == (1, [])
    assert "`make docs`" in capsys.readouterr().err


def test_machine_without_a_browser_gets_the_address_and_an_error(tmp_path, opened, monkeypatch, capsys):
    page = create(tmp_path / "usr/share/doc/pyovn/site/index.html")
    monkeypatch.setattr(webbrowser, "open", lambda address: False)
    assert run(["manual"]) == 1
    out, err = capsys.readouterr()
    assert (out, "no browser could be started" in err) == (f"{page.as_uri()}\n", True)
