"""The grammar of sh(1): turns tokens into a tree."""

from __future__ import annotations

import re

from pyovn.lab.unix.shell.tokens import Incomplete, Token, tokens
from pyovn.lab.unix.shell.tree import (
    Background,
    Case,
    CommandGroup,
    For,
    Function,
    If,
    Node,
    Pipeline,
    Redirect,
    Sequence,
    Simple,
    While,
)

_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*(?:\[[^\]]*\])?\+?)=(.*)", re.DOTALL)
_REDIRECT = re.compile(r"(\d*)([<>][<>&|-]*|&>>?)")
_SEPARATORS = (";", "\n", "&")
_ENDS_LIST = frozenset({"then", "do", "done", "fi", "else", "elif", "esac", "}", ")", ";;"})
MAX_DEPTH = 50


def parse(text: str) -> Sequence:
    """Parse a script. Raises `Incomplete` if it needs more lines, and ValueError for a syntax error."""
    parser = _Parser(tokens(text))
    tree = parser.sequence()
    if parser.rest:
        raise ValueError(f"syntax error near '{parser.rest[-1].text.strip() or 'newline'}'")
    return tree


def _calculation(expression: str) -> Simple:
    return Simple((), ("let", f'"{expression}"'))


class _Parser:
    """A recursive-descent parser. `rest` holds the remaining tokens in reverse order."""

    def __init__(self, found: list[Token]) -> None:
        self.rest = found[::-1]
        self.depth = 0

    def _next(self) -> str:
        """The text of the next token, or the empty string at the end."""
        return self.rest[-1].text if self.rest else ""

    def _is(self, *texts: str) -> bool:
        return self._next() in texts

    def _accept(self, *texts: str) -> bool:
        if not self._is(*texts):
            return False
        self.rest.pop()
        return True

    def _expect(self, text: str) -> None:
        self._skip_lines()
        if not self.rest:
            raise Incomplete(f"{text} is missing")
        if not self._accept(text):
            raise ValueError(f"syntax error near '{self._next().strip()}': {text} is missing")

    def _skip_lines(self) -> None:
        while self._accept("\n"):
            pass

    def _word(self, what: str) -> str:
        if not self.rest:
            raise Incomplete(f"{what} is missing")
        if self.rest[-1].operator:
            raise ValueError(f"syntax error near '{self._next().strip() or 'newline'}': {what} is missing")
        return self.rest.pop().text

    def sequence(self) -> Sequence:
        """Commands up to a word that ends a list."""
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise ValueError("the commands are nested too deeply")
        steps: list[tuple[str, Node]] = []
        joined = ";"
        while self._goes_on(joined):
            command = self._pipeline()
            steps.append((joined, Background(command) if self._is("&") else command))
            joined = self.rest.pop().text if self._is("&&", "||") else ";"
            if joined == ";" and not self._accept(*_SEPARATORS):
                break
        self.depth -= 1
        return Sequence(tuple(steps))

    def _goes_on(self, joined: str) -> bool:
        """Whether the command list has another command. After `&&` and `||`, a command is required."""
        while self._accept("\n") or (joined == ";" and self._accept(*_SEPARATORS)):
            pass
        if joined != ";" and not self.rest:
            raise Incomplete(f"a command after {joined} is missing")
        return bool(self.rest) and (joined != ";" or self._next() not in _ENDS_LIST)

    def _pipeline(self) -> Node:
        negated = self._accept("!")
        commands = [self._command()]
        while self._is("|", "|&"):
            both = self.rest.pop().text == "|&"
            if both:
                commands[-1] = CommandGroup(commands[-1], False, (Redirect(2, ">&", "1"),))
            self._skip_lines()
            if not self.rest:
                raise Incomplete("a command after | is missing")
            commands.append(self._command())
        return commands[0] if len(commands) == 1 and not negated else Pipeline(tuple(commands), negated)

    def _command(self) -> Node:
        """A simple command, or one that begins with a reserved word."""
        match self._next():
            case "for":
                return self._redirected(self._for())
            case "while" | "until":
                return self._redirected(self._while())
            case "if":
                return self._redirected(self._if())
            case "case":
                return self._redirected(self._case())
            case "function":
                self.rest.pop()
                return self._function(self._word("a name"))
            case text if text.startswith("(("):
                return _calculation(self.rest.pop().text[2:-2])
            case "{":
                return self._redirected(self._block("{", "}"))
            case "(":
                return CommandGroup(self._block("(", ")"), True, self._redirects())
        return self._simple()

    def _redirected(self, node: Node) -> Node:
        redirects = self._redirects()
        return CommandGroup(node, False, redirects) if redirects else node

    def _redirects(self) -> tuple[Redirect, ...]:
        found: list[Redirect] = []
        while self.rest and self.rest[-1].operator and _REDIRECT.fullmatch(self._next()):
            found.append(self._redirect())
        return tuple(found)

    def _redirect(self) -> Redirect:
        token = self.rest.pop()
        match = _REDIRECT.fullmatch(token.text)
        assert match is not None
        kind = match[2]
        target = self._word("a file name")
        if kind in ("<<", "<<-"):
            kind = "<<" if target[:1] not in "'\"\\" else "<<'"
            target = token.here
        return Redirect(int(match[1] or (0 if kind[0] == "<" else 1)), kind, target)

    def _simple(self) -> Node:
        assigned: list[tuple[str, str]] = []
        words: list[str] = []
        redirects: list[Redirect] = []
        while self.rest:
            redirects += self._redirects()
            if not self.rest or self.rest[-1].operator:
                break
            text = self.rest.pop().text
            match = _ASSIGNMENT.fullmatch(text)
            if match and not words:
                assigned.append((match[1], match[2]))
            else:
                words.append(text)
            if text == "[[" and len(words) == 1:
                words += self._condition()
        if len(words) == 1 and not assigned and self._is("("):
            return self._function(words[0])
        if not (words or assigned or redirects):
            raise ValueError(f"syntax error near '{self._next().strip() or 'newline'}'")
        return Simple(tuple(assigned), tuple(words), tuple(redirects))

    def _condition(self) -> list[str]:
        """The tokens up to `]]`. Between the brackets, `&&`, `<` and `(` are arguments rather than operators."""
        words: list[str] = []
        while not words or words[-1] != "]]":
            if not self.rest:
                raise Incomplete("]] is missing")
            words.append(self.rest.pop().text)
        return words

    def _function(self, name: str) -> Function:
        if self._accept("("):
            self._expect(")")
        self._skip_lines()
        if not self.rest:
            raise Incomplete("the function's body is missing")
        return Function(name, self._command())

    def _body(self, first: str) -> Node:
        self._expect(first)
        return self.sequence()

    def _block(self, first: str, last: str) -> Node:
        body = self._body(first)
        self._expect(last)
        return body

    def _for(self) -> Node:
        self.rest.pop()
        name = self._word("a variable")
        if name.startswith("(("):
            return self._counting(name[2:-2].split(";"))
        words: list[str] = []
        self._skip_lines()
        if self._accept("in"):
            while self.rest and not self.rest[-1].operator:
                words.append(self.rest.pop().text)
        else:
            words = ['"$@"']
        self._accept(";")
        return For(name, tuple(words), self._block("do", "done"))

    def _counting(self, parts: list[str]) -> Node:
        """Parse an arithmetic loop: `for ((FIRST; CONDITION; STEP))`."""
        if len(parts) != 3:
            raise ValueError("syntax error: for ((…)) needs three expressions, separated by ;")
        first, condition, step = (_calculation(part.strip() or "1") for part in parts)
        self._accept(";")
        return Sequence(
            ((";", first), ("||", Sequence(())), (";", While(condition, self._block("do", "done"), False, step)))
        )

    def _while(self) -> While:
        until = self.rest.pop().text == "until"
        return While(self.sequence(), self._block("do", "done"), until)

    def _if(self) -> If:
        branches = []
        while self._accept("if", "elif"):
            condition = self.sequence()
            branches.append((condition, self._body("then")))
        otherwise: Node = self.sequence() if self._accept("else") else Sequence(())
        self._expect("fi")
        return If(tuple(branches), otherwise)

    def _case(self) -> Case:
        self.rest.pop()
        word = self._word("a word")
        self._skip_lines()
        self._expect("in")
        clauses: list[tuple[tuple[str, ...], Node]] = []
        self._skip_lines()
        while not self._accept("esac"):
            self._accept("(")
            patterns = [self._word("a pattern")]
            while self._accept("|"):
                patterns.append(self._word("a pattern"))
            self._expect(")")
            clauses.append((tuple(patterns), self.sequence()))
            if not self._accept(";;"):
                self._expect("esac")
                break
            self._skip_lines()
        return Case(word, tuple(clauses))
