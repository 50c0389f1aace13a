"""Runs the commands of the guide to `pyovn replace` on a machine with Debian's OVN."""

from tests.clients.upstream_host import PYOVN
from tests.docs.steps import play

GUIDE = "docs/guides/migrate.md"
SCHEMA_VERSIONS = "for db in nb sb; do ovsdb-client get-schema-version unix:/run/ovn/ovn${db}_db.sock; done"
SERVERS = ("ovsdb-server", "ovnnb_db", "ovnsb_db")


def follow(machine, *headings):
    def run(step):
        script = f"PATH=$PATH:/opt/pyovn/bin; {step.command}"
        return machine.sh(script) if step.shown is None else machine.run(f"exec 2>&1; {script}").stdout

    return play(run, GUIDE, *headings)


def refusal(machine, words):
    done = machine.run(f"{PYOVN} {words}")
    assert done.returncode == 1, done
    return done.stdout
