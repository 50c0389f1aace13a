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
    assert done.stderr == "pyovn sample: name one cloud: openstack, broken-openstack, kubernetes\n"


@pytest.mark.ci_only
@pytest.mark.parametrize(
    ("preparation", "databases", "switch"),
    [
        ("", "$(pyovn sample openstack)", "front"),
        ('tar -C "$(pyovn sample openstack)" -cf cloud.tar .', "cloud.tar", "front"),
        ('mkdir nb; cp "$(pyovn sample openstack)"/*nb_db* nb', "nb", "front"),
        ("", "$(pyovn sample kubernetes)#n1", "n1"),
    ],
)
def test_preview_takes_directories_and_archives_and_begins_with_the_losses(tmp_path, preparation, databases, switch):
    done = on_own_machine(tmp_path, f'{preparation}\npyovn preview --nb="{databases}" ls-del {switch}')
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("Reachability: lost for ")


def test_preview_of_several_zones_says_how_to_choose_one(tmp_path):
    done = on_own_machine(tmp_path, 'pyovn preview --nb="$(pyovn sample kubernetes)" ls-del n1')
    assert done.returncode == 1
    assert done.stderr.startswith("pyovn preview: a preview needs the files of one zone; --nb=PATH#TEXT")
