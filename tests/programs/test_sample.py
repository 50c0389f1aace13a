"""`pyovn sample`. tests/docs/test_cloud_guides.py plays the manual on the samples."""

import pytest

from tests.docs.reader import on_own_machine


@pytest.mark.parametrize(
    ("cloud", "question"), [("openstack", "web1 db1 tcp/5432"), ("kubernetes", "shop/client-n1 shop/web-n2 tcp/80")]
)
def test_tools_read_the_printed_directory(tmp_path, cloud, question):
    done = on_own_machine(tmp_path, f'pyovn why --nb="$(pyovn sample {cloud})" {question}')
    assert done.stdout.startswith(("yes: ", "no: ")), done.stderr


@pytest.mark.parametrize("words", ["", "incus", "openstack kubernetes"])
def test_wrong_name_gets_the_list_of_clouds(tmp_path, words):
    done = on_own_machine(tmp_path, f"pyovn sample {words}")
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr == "pyovn sample: name one cloud: openstack or kubernetes\n"
