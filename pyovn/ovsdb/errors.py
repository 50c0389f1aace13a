"""OVSDB errors: an RFC 7047 error string, details, and the JSON that caused it."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class OvsdbError(Exception):
    """The database rejected a request, file or value.

    `tag` is the RFC's error string, `details` the explanation, `syntax` the offending JSON, and `io_error` the
    operating system's message.
    """

    def __init__(self, tag: str, details: str = "", *, syntax: str | None = None, io_error: str | None = None) -> None:
        super().__init__(tag, details, syntax, io_error)
        self.tag = tag
        self.details = details
        self.syntax = syntax
        self.io_error = io_error

    def __str__(self) -> str:
        """One line, as `ovsdb-client` and `ovsdb-tool` print it."""
        place = f'syntax "{self.syntax}": ' if self.syntax is not None else ""
        cause = f" ({self.io_error})" if self.io_error is not None else ""
        return place + ": ".join(part for part in (self.tag, self.details) if part) + cause

    def to_json(self) -> dict[str, Any]:
        """The <error> object of RFC 7047 3.1."""
        answer: dict[str, Any] = {"error": self.tag}
        if self.details:
            answer["details"] = self.details
        if self.syntax is not None:
            answer["syntax"] = self.syntax
        if self.io_error is not None:
            answer["io-error"] = self.io_error
        return answer


class ClusteredFileError(OvsdbError):
    """The file of a cluster member was given in place of a standalone one."""


def error_from_json(answer: dict[str, Any]) -> OvsdbError:
    """The inverse of `OvsdbError.to_json`."""
    return OvsdbError(
        str(answer["error"]),
        str(answer.get("details", "")),
        syntax=answer.get("syntax"),
        io_error=answer.get("io-error"),
    )
