"""A simulated host's disk (`pyovn.ovsdb.log.Storage`), which fills up and loses in a power cut what was not synced."""

from __future__ import annotations

import errno

from pyovn.ovsdb.database_file import World
from pyovn.ovsdb.row import tables_for
from tests.ovsdb.crash_storage import CrashStorage, Inode


class Disk(CrashStorage):
    """While `is_full`, a write fails when it is half done."""

    is_full = False

    def step(self, what, half=lambda: None):
        if what == "append" and self.is_full:
            half()
            raise OSError(errno.ENOSPC, "No space left on device")

    def read(self, path):
        if path not in self.files:
            raise FileNotFoundError(errno.ENOENT, "No such file or directory")
        return super().read(path)

    def world(self, simulation, classes=tables_for):
        """What the databases of a process on this host are given."""
        return World(self, simulation.new_uuid, lambda: int(simulation.now * 1000), classes)

    def cut_power(self, random):
        """Keep old or new names; of what was not synced a beginning, after which a file may keep its length with zeros."""
        files = {}
        for path, inode in random.choice((self.kept, self.files)).items():
            data = inode.data[: random.randint(inode.synced, len(inode.data))]
            data += bytes(random.choice((0, len(inode.data) - len(data))))
            files[path] = Inode(data, len(data))
        self.files, self.kept = files, dict(files)
