"""Judges from the JSON output alone whether real packets have made an answer less specific."""

_SHOWING = ("pyovn ", "ovs-appctl ")
"""The beginnings of the commands that repair nothing."""


def specificity(answer):
    """3 for a repair, 2 for a row or a located loss, and 1 for a mere doubt."""
    repairs = [line for line in answer.get("remedy", ()) if not line.startswith(_SHOWING)]
    if repairs or answer.get("owner"):
        return 3
    is_no = answer["certain"] and not answer["reached"]
    return 2 if answer.get("row") or is_no else 1


def is_less_specific(with_packets, without):
    """A reply may refute any finding, so a *yes* is never less specific."""
    is_yes = with_packets["reached"] and with_packets["certain"]
    return not is_yes and specificity(with_packets) < specificity(without)
