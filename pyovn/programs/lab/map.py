"""The `map` command of the lab's prompt.

A web server in its own thread shows copies of the lab's databases, which are refreshed after each command line.
"""

from __future__ import annotations

import os
import threading
from functools import partial
from types import ModuleType

from pyovn.command_io.database_copy import database_from
from pyovn.core.mistake import Failed, Mistake
from pyovn.core.paths import ovs_paths
from pyovn.daemons.link import Service, listen_on
from pyovn.diagnostics.tools.map.metrics import metrics
from pyovn.diagnostics.tools.map.site import Site
from pyovn.diagnostics.tools.map.view import View
from pyovn.lab.cloud import Cloud
from pyovn.ovsdb.store import Store
from pyovn.programs.map_server import Questions
from pyovn.programs.subcommands.map import LOOPBACK
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.schemas import nb, sb


class LabMap:
    """A web server for the map of a lab, on a free loopback port.

    The constructor raises `Failed` if the lab's databases do not answer.
    """

    def __init__(self, cloud: Cloud) -> None:
        self._cloud = cloud
        self._view = View(*self._copies(), is_live=True)
        self._loop = Loop()
        network = Network(self._loop, ovs_paths(os.environ).rundir)
        questions = Questions(self._loop, self._view)
        service = Service(network, Site(self._view, questions.ask, self._metrics, (), questions.ask_briefly))
        self._listener = listen_on(network, f"ptcp:0:{LOOPBACK}", service.accept)
        self.address = f"http://{LOOPBACK}:{self._listener.port}/"
        self._loop.add(service)
        self._thread = threading.Thread(target=self._loop.run, daemon=True)
        self._thread.start()

    def _metrics(self) -> str:
        return metrics(dict(zip((nb.SCHEMA, sb.SCHEMA), self._view.stores)), self._view.seen())

    def _copies(self) -> tuple[Store, Store]:
        return self._copy(nb, "ovnnb_db"), self._copy(sb, "ovnsb_db")

    def _copy(self, module: ModuleType, name: str) -> Store:
        backup = self._cloud.must(
            self._cloud.hosts()[0], f"ovsdb-client backup unix:/var/run/ovn/{name}.sock {module.SCHEMA}"
        )
        return database_from(module, backup.encode(), name)

    def follow(self) -> None:
        """Update the map from the lab's databases. If they do not answer, it keeps their last state, and says so."""
        try:
            self._loop.post(partial(self._view.show, *self._copies()))
        except Mistake, Failed:
            self._loop.post(self._view.lose_track)

    def close(self) -> None:
        self._loop.post(self._loop.stop)
        self._thread.join()
        self._listener.close()
