"""A shell's variables. Each element of an array is a variable `NAME[KEY]`."""

from __future__ import annotations

import re

BLANKS = " \t\n"
"""The value of IFS if it is not set."""


class Variables(dict[str, str]):
    """Variable values by name. Assigning to a name in `readonly` raises ValueError."""

    def __init__(self, values: dict[str, str]) -> None:
        super().__init__(values)
        self.readonly: set[str] = set()
        self.associative: set[str] = set()
        """The names from `declare -A`. All other arrays have numbers as keys."""

    def __setitem__(self, name: str, value: str) -> None:
        self._check(name.partition("[")[0])
        super().__setitem__(name, value)

    def _check(self, name: str) -> None:
        if name in self.readonly:
            raise ValueError(f"{name}: readonly variable")

    def remove(self, name: str) -> dict[str, str]:
        """Unset a variable, an element or a whole array. Returns the old values, which `update` can restore."""
        self._check(name)
        return {key: self.pop(key) for key in list(self) if key == name or key.startswith(f"{name}[")}

    def elements(self, name: str) -> dict[str, str]:
        """The values of an array by their keys. A plain variable counts as an array with the key 0."""
        elements = {key[len(name) + 1 : -1]: value for key, value in self.items() if key.startswith(f"{name}[")}
        if name in self:
            elements["0"] = self[name]
        if name in self.associative:
            return elements
        return {key: elements[key] for key in sorted(elements, key=int)}

    def stored_name(self, name: str, key: str = "0") -> str:
        """The name under which an element is stored. `NAME` and `NAME[0]` are the same variable."""
        element = f"{name}[{key}]"
        return name if key == "0" and element not in self else element

    @property
    def blanks(self) -> str:
        """The white space in IFS."""
        return "".join(each for each in self.get("IFS", BLANKS) if each in BLANKS)

    def split(self, text: str, splits: int = 0) -> list[str]:
        """Split by IFS (POSIX, 2.6.5) into alternating fields and delimiters, at most `splits` times unless
        that is 0.
        """
        others = "".join(each for each in self.get("IFS", BLANKS) if each not in BLANKS)
        blank, other = (f"[{re.escape(some)}]" if some else "(?:(?!))" for some in (self.blanks, others))
        return re.split(f"({blank}*+{other}{blank}*+|{blank}++)", text, maxsplit=splits)
