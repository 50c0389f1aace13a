"""The parts that `pyovn why`, `check` and `outside` share."""

from __future__ import annotations

from pyovn.cli.options import Option

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.commands.call import Call

YES, NO, WRONG = 0, 1, 2
"""The exit statuses for "yes", for "no", and for an error or an unknown answer."""

OUTSIDE = Option(
    "outside", "required", metavar="FILE", help="facts about physical routers, machines and guests; see `pyovn outside`"
)
OPTIONS = (
    Option("all", help="do not shorten long lists"),
    Option("json", help="print the answer as JSON"),
    Option(
        "no-hosts",
        help="check only the logical network, as if every port had a working host; "
        "a northbound file without --sb implies this",
    ),
    OUTSIDE,
)


def style_answers(call: Call) -> None:
    """On a terminal, color and fold all further output."""
    if "json" not in call.options and (style := call.host.style()):
        from pyovn.commands.styled_answers import StyledAnswers

        call.out = StyledAnswers(call.out, style)
