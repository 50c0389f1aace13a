"""Questions about one machine's databases in a recording."""

import gzip
import tempfile
from functools import lru_cache
from io import StringIO
from pathlib import Path
from typing import NamedTuple

from pyovn.command_io.database_copy import read_database
from pyovn.commands.host import Host
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.schemas import nb
from tests.clouds.answers import refuse
from tests.commands.running import run_with


class Reply(NamedTuple):
    status: int
    text: str


@lru_cache(maxsize=8)
def rows_in(schema, path):
    with tempfile.NamedTemporaryFile() as file:
        file.write(gzip.decompress(Path(path).read_bytes()))
        file.flush()
        return read_database(schema, file.name).take_changes()


class _CompressedFiles(Host):
    def database(self, schema, name):
        return scratch(schema, rows_in(schema, name))


class Zone(NamedTuple):
    """The copies of one machine's databases. Each node of Kubernetes has its own."""

    directory: Path
    machine: str

    def file(self, database):
        return str(self.directory / f"{self.machine}-ovn{database}_db.db.gz")

    def rows(self, table):
        return [change.new for change in rows_in(nb, self.file("nb")) if change.table is table]

    def why(self, words, databases=("nb", "sb")):
        output = StringIO()
        files = [f"--{database}={self.file(database)}" for database in databases]
        status = run_with(
            "why", [*files, *words.split()], {}, out=output, err=output, connect=refuse, host=_CompressedFiles()
        )
        return Reply(status, output.getvalue())
