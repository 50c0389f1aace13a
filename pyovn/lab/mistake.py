"""The errors of the lab's Python interface."""


class Mistake(ValueError):
    """An invalid request to the lab, such as a duplicate name. The message says how to correct it."""


class Failed(RuntimeError):
    """A command line that had to succeed did not; the text shows it with its message."""
