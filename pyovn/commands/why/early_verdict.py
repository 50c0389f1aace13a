"""Prints the first line of an answer before its fix is tested, which can take long, and the progress of that test on a
terminal.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.commands.call import Call


class EarlyVerdict:
    """The output of one question. As a context, it erases the progress at the end, also before an error is printed."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self._printed = ""

    def __enter__(self) -> EarlyVerdict:
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.progress("")

    def announce(self, output: str) -> None:
        """Print the first line of the output that the answer has without the test."""
        if not self._printed and "json" not in self._call.options:
            self._printed = output.partition("\n")[0] + "\n"
            self._call.out.write(self._printed)

    def progress(self, text: str) -> None:
        if self._printed:
            self._call.host.progress(text)

    def rest_of(self, output: str) -> str:
        return output.removeprefix(self._printed)
