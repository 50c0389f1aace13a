"""The errors of the lab's Python interface and of topology files."""


class Mistake(ValueError):
    """An invalid request, such as a duplicate name. The message says how to correct it."""


class Failed(RuntimeError):
    """A required command line has failed. The message has the command and its error output."""


class Refused(Mistake, Failed):
    """A request that the present rows or hosts do not allow, so that its command line would fail."""
