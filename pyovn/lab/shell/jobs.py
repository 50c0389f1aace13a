"""Programs that go on in the background: servers and captures. `fg` ends one and shows what it has printed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from pyovn.lab.shell.outcome import Outcome

SHELL_PID = 1000


@dataclass(slots=True, eq=False)
class Job:
    """A program in the background."""

    line: str
    """The command line."""
    end: Callable[[], Outcome]
    """Ends it, and returns what it has printed since it went to the background."""
    finish: Callable[[], object] = lambda: None
    """Lets time pass until it ends by itself, if it ever does."""
    is_done: Callable[[], bool] = lambda: False
    """Whether it has ended by itself."""
    number: int = 0

    @property
    def pid(self) -> int:
        """The job's process id, for `$!`."""
        return SHELL_PID + self.number


class Jobs:
    """The jobs of one host."""

    def __init__(self) -> None:
        self.running: list[Job] = []
        self.in_background = False
        """Whether `&` follows the command that is being started."""
        self.limit_s = 0.0
        """The time that timeout(1) gives it; 0 for no limit."""

    def hint(self, text: str) -> Outcome:
        """The message of a program that goes to the background without `&`."""
        return Outcome(err="" if self.in_background or self.limit_s else text)

    def add(self, job: Job) -> None:
        """Let a program go on in the background."""
        job.number = max((other.number for other in self.running), default=0) + 1
        self.running.append(job)

    def end(self, job: Job) -> Outcome:
        """End a job; returns what it has printed."""
        self.running.remove(job)
        return job.end()

    def lines(self) -> Iterator[str]:
        """What `jobs` prints."""
        for job in self.running:
            mark = "+" if job is self.running[-1] else " "
            yield f"[{job.number}]{mark}  Running                 {job.line} &"
