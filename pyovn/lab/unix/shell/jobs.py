"""Background jobs, such as servers and captures. `fg` stops one and shows its output."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from pyovn.lab.unix.shell.outcome import Outcome

SHELL_PID = 1000


@dataclass(slots=True, eq=False)
class Job:
    """A program in the background."""

    line: str
    """The command line."""
    end: Callable[[], Outcome]
    """Stops the job, and returns its output since it went to the background."""
    finish: Callable[[], object] = lambda: None
    """Advances simulated time until the job exits, if it ever does."""
    is_done: Callable[[], bool] = lambda: False
    """Returns whether the job has exited by itself."""
    number: int = 0
    namespace: str = ""
    has_exited: Callable[[], bool] = lambda: False
    """Like `is_done`, but also no further output can come."""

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
        """The time limit that timeout(1) sets for the command being started; 0 for none."""

    def hint(self, text: str) -> Outcome:
        """An outcome that prints `text`, a notice that the program went to the background.

        It prints nothing if the command was run with `&` or `timeout`.
        """
        return Outcome(err="" if self.in_background or self.limit_s else text)

    def add(self, job: Job) -> None:
        """Register a background job and give it the next job number."""
        job.number = max((other.number for other in self.running), default=0) + 1
        self.running.append(job)

    def end(self, job: Job) -> Outcome:
        """Stop a job and return its output."""
        self.running.remove(job)
        return job.end()

    def write_finished(self) -> None:
        """Let the jobs that have exited write their redirected output. The rest of it stays for `fg`."""
        for job in self.running:
            if job.has_exited():
                job.end = _returning(job.end())

    def take_from(self, namespace: str) -> list[Job]:
        """Remove the jobs of a network namespace, without ending them."""
        taken = [job for job in self.running if job.namespace == namespace]
        self.running = [job for job in self.running if job not in taken]
        return taken

    def lines(self) -> Iterator[str]:
        """The output of `jobs`."""
        for job in self.running:
            mark = "+" if job is self.running[-1] else " "
            yield f"[{job.number}]{mark}  Running                 {job.line} &"


def _returning(outcome: Outcome) -> Callable[[], Outcome]:
    return lambda: outcome
