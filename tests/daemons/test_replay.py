"""Recording and replaying a process's input: single entries, and a whole database server."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import time
from pathlib import Path
from typing import Any

import pytest

from pyovn.command_io.blocking import CallError, connect
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.storage.log import decode
from pyovn.runtime.io.replay import FILE, Player, Recorder, TapeError
from pyovn.runtime.io.storage import new_uuid
from pyovn.schemas import nb
from tests.runtime.processes import Place

NB = "OVN_Northbound"


class Told:
    """A fake stream that records the events replayed to it."""

    def __init__(self) -> None:
        self.told: list[Any] = []

    def now_open(self, certified_name: str) -> None:
        self.told.append(("open", certified_name))

    def deliver(self, data: bytes) -> None:
        self.told.append(data)

    def fail(self, reason: str) -> None:
        self.told.append(("gone", reason))


def recorded(folder: Path) -> Recorder:
    """Write a recording with one listener, a failed connection attempt, and an accepted stream."""
    tape = Recorder(str(folder))
    with tape.asking("listen", OSError):
        pass
    tape.listening(6641)
    with pytest.raises(OSError, match="no"), tape.asking("dial", OSError):
        raise OSError("no")
    tape.write("wait")
    tape.write("accepted", 0, tape.stamp(), "tcp:peer")
    tape.write("opened", tape.number(), tape.stamp(), "peer")
    tape.write("data", 1, tape.stamp(), data=b"a\nb\xff")
    tape.turn()
    tape.write("closed", 1, tape.stamp(), "broken pipe")
    tape.turn()
    tape.close()
    return tape


def test_recorded_socket_events_and_times_are_replayed(tmp_path: Path) -> None:
    began = time.monotonic()
    end = recorded(tmp_path).now
    tape = Player(str(tmp_path))
    stream = Told()
    tape.asked("listen", OSError)
    assert tape.listening(lambda name: stream.told.append((name, tape.add(stream)))) == 6641
    with pytest.raises(OSError, match="no"):
        tape.asked("dial", OSError)
    assert tape.happened("closed", 1) is None
    assert tape.play_until_turn() and stream.told == [("tcp:peer", 1), ("open", "peer"), b"a\nb\xff"]
    assert tape.happened("closed", 1) == [1, pytest.approx(end, abs=end - began + 0.001), "broken pipe"]
    assert tape.play_until_turn() and tape.now == end
    assert not tape.play_until_turn()
    tape.close()


def test_replay_fails_if_the_program_diverges_from_the_recording(tmp_path: Path) -> None:
    recorded(tmp_path)
    tape = Player(str(tmp_path))
    with pytest.raises(TapeError, match="replay diverged: the recording has 'listen', but the program expects 'dial'"):
        tape.asked("dial", OSError)
    tape.close()


@pytest.mark.parametrize(
    ("text", "complaint"), [(None, "No such file"), (b"", "not a recording"), (b'["else", 0]\n', "not a recording")]
)
def test_missing_or_invalid_recording_is_refused(tmp_path: Path, text: bytes | None, complaint: str) -> None:
    if text is not None:
        (tmp_path / FILE).write_bytes(text)
    with pytest.raises(TapeError, match=complaint):
        Player(str(tmp_path))


def test_truncated_recording_raises_only_replay_or_os_errors(tmp_path: Path) -> None:
    recorded(tmp_path)
    whole = (tmp_path / FILE).read_bytes()
    for end in range(len(whole)):
        (tmp_path / FILE).write_bytes(whole[:end])
        with contextlib.suppress(TapeError, OSError):
            play(Player(str(tmp_path)))


def play(tape: Player) -> None:
    """Make the same calls as the recorded program, and replay the recording to its end."""
    tape.asked("listen", OSError)
    tape.listening(lambda name: tape.add(Told()))
    with pytest.raises(OSError, match="no"):
        tape.asked("dial", OSError)
    while tape.play_until_turn():
        pass


def rows(file: Path) -> list[dict[str, Any]]:
    """The records of a database file without their time stamps."""
    return [
        {name: said for name, said in record.items() if name != "_date"}
        for record in decode(file.read_bytes(), "f").records
    ]


def insert(name: str) -> dict[str, Any]:
    return {"op": "insert", "table": "Logical_Switch", "row": {"name": name}}


def work(place: Place) -> None:
    """Exercise a server: transactions, monitors, a lock, a failing wait, an invalid request, a disconnect and
    management commands.
    """
    one, two, rude = (connect(f"unix:{place.folder}/db.sock") for _ in range(3))
    two.call("monitor_cond", [NB, None, {"Logical_Switch": [{}]}])
    one.call("transact", [NB, insert("a"), insert("b")])
    two.call("lock", ["l"])
    wait = {
        "op": "wait",
        "timeout": 20,
        "table": "Logical_Switch",
        "where": [],
        "columns": ["name"],
        "until": "==",
        "rows": [],
    }
    two.call("transact", [NB, wait])
    with pytest.raises(CallError):
        one.call("transact", ["Nonsense"])
    rude.ask("monitor_cond", [NB, None, {"Logical_Switch": [{}]}])
    rude.close()
    two.call(
        "transact",
        [NB, {"op": "update", "table": "Logical_Switch", "where": [["name", "==", "b"]], "row": {"name": "c"}}],
    )
    place.appctl("ovsdb-server/compact")
    one.call("transact", [NB, insert("d")])
    place.appctl("ovsdb-server/add-remote", "ptcp:0:127.0.0.1")


def test_replayed_server_reaches_the_same_state_without_sockets(tmp_path: Path) -> None:
    place = Place(tmp_path)
    (tmp_path / "nb.ovsschema").write_text(json.dumps(schema_of(nb).to_json()))
    place.run("ovsdb-tool", "create", "nb.db", "nb.ovsschema")
    shutil.copy(tmp_path / "nb.db", tmp_path / "before.db")
    words = ("--remote=punix:db.sock", "--remote=ptcp:0:127.0.0.1", "nb.db")
    assert place.start("ovsdb-server", f"--record={tmp_path}", *words).returncode == 0
    work(place)
    place.stop()
    wanted = rows(tmp_path / "nb.db")
    assert len(wanted) > 2
    shutil.copy(tmp_path / "before.db", tmp_path / "nb.db")
    done = place.run("ovsdb-server", f"--replay={tmp_path}", *words)
    assert (
        done.returncode,
        [line for line in done.stderr.splitlines() if "|WARN|" not in line and "|INFO|" not in line],
    ) == (0, [])
    assert rows(tmp_path / "nb.db") == wanted
    assert not (tmp_path / "db.sock").exists()


def test_forked_process_generates_different_uuids_than_its_parent() -> None:
    read, write = os.pipe()
    if (pid := os.fork()) == 0:
        os.write(write, new_uuid().encode())
        os._exit(0)
    os.waitpid(pid, 0)
    assert os.read(read, 36).decode() != new_uuid()


@pytest.mark.parametrize("words", [("--record", "--replay"), ("--replay=/nowhere",), ("--record=/nowhere",)])
def test_invalid_replay_options_get_an_error(tmp_path: Path, words: tuple[str, ...]) -> None:
    done = Place(tmp_path).run("ovsdb-server", "--no-dbs", *words)
    assert done.returncode == 1 and done.stderr.startswith("ovsdb-server: ")
