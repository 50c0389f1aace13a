"""Exchanges the status with the other gateways.

Only a gateway that is in trouble, or knows of a handover, asks. So a healthy cloud sends nothing. An answer proves that
the partner's ovn-controller runs, has installed its flows, and obeys the signal. A key in a database would outlast all
that.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from pyovn.controller.binding.duties import PARTNERS
from pyovn.controller.binding.ha import is_heard
from pyovn.controller.facts import store
from pyovn.controller.gateway.status import ETHERTYPE, Message, Status, build, parse
from pyovn.controller.gateway.tunnel_frames import arrival_rules, send_to, sender_of
from pyovn.controller.pinctrl.request import Request
from pyovn.controller.rule import Rule
from pyovn.core.machine import NEVER
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.message import PacketOut
from pyovn.query import Engine

QUESTION_INTERVAL_S = 0.5
ANSWER_S = 2 * QUESTION_INTERVAL_S
"""A partner that is in reach and not busy answers within this time, even if a question is lost."""
SILENCE_S = 2.0
"""A partner that has not answered for this long is silent."""
GREETING_S = 5.0
"""The time in which a new partner's BFD session comes up, and its first answer arrives."""
BUSY_S = 30.0
"""How long a partner's ovn-controller may be too busy to answer, as when it takes over many routers."""
PATIENCE_S = 120.0
"""How long the restart of a partner's ovn-controller may take."""


class Contact(Enum):
    ANSWERS = auto()
    BUSY = auto()
    """The partner has answered within `BUSY_S`."""
    SILENT = auto()
    LOST = auto()
    """The partner has been silent for longer than `PATIENCE_S`."""


class Partner(NamedTuple):
    """The fact about another gateway. Keyed by the uuid of its Chassis."""

    contact: Contact
    is_new: bool
    """Whether the partner may have had no time yet to bring up its BFD session, or to answer."""
    status: Status | None = None
    """None unless the partner answers."""


def partner_of(db: Engine, chassis: str) -> Partner:
    return db.get(Partner, chassis) or Partner(Contact.SILENT, is_new=True)


def status_rules(db: Engine, chassis: str) -> Iterator[Rule]:
    """The flows that pass a partner's frames to ovn-controller."""
    return arrival_rules(db, chassis, ETHERTYPE, Opcode.GATEWAY_STATUS)


@dataclass(slots=True)
class _Conversation:
    began_at: float
    heard_at: float = -NEVER
    latest: Message | None = None
    owes_answer: bool = False
    was_apart: bool = False
    """Whether the BFD session has been down since the partner last spoke."""

    def partner(self, now: float) -> Partner:
        is_new = now < self.began_at + GREETING_S
        if self.latest is not None and now < self.heard_at + SILENCE_S:
            return Partner(Contact.ANSWERS, is_new, self.latest.status)
        if now < self.heard_at + BUSY_S:
            return Partner(Contact.BUSY, is_new)
        if now < max(self.began_at, self.heard_at) + PATIENCE_S:
            return Partner(Contact.SILENT, is_new)
        return Partner(Contact.LOST, is_new)


class Exchange:
    """Asks and answers the partners, and keeps a `Partner` fact for each."""

    def __init__(self, db: Engine, first_serial: int) -> None:
        self._db = db
        self._conversations: dict[str, _Conversation] = {}
        self._status = Status()
        self._serial = first_serial
        self._asks_at = NEVER

    def receive(self, request: Request, now: float) -> bool:
        """Handle a partner's frame; returns whether it is valid."""
        message = parse(request.frame)
        conversation = self._conversations.get(sender_of(self._db, request) or "")
        if message is None or conversation is None:
            return False
        conversation.latest = message
        conversation.heard_at = now
        conversation.was_apart = False
        conversation.owes_answer |= message.is_question
        return True

    def follow(self, now: float, *, can_hear: bool) -> None:
        """Bring the facts up to date.

        The partners' silence does not count while this host cannot hear them, or is too busy to ask.
        """
        pause_s = max(0.0, now - self._asks_at)
        gained, lost = self._db.take(PARTNERS)
        for chassis in lost:
            del self._conversations[chassis]
            store(self._db, Partner, chassis, None)
        for chassis in gained:
            self._conversations[chassis] = _Conversation(began_at=now)
        for chassis, conversation in self._conversations.items():
            if not can_hear:
                conversation.began_at = now
            conversation.was_apart |= not is_heard(self._db, chassis)
            conversation.heard_at = min(now, conversation.heard_at + pause_s)
            store(self._db, Partner, chassis, conversation.partner(now))

    def latest_statuses(self) -> dict[str, Status | None]:
        """What each partner has said last, however long ago; None if it has not spoken to this process."""
        latest = {chassis: conversation.latest for chassis, conversation in self._conversations.items()}
        return {chassis: message.status if message else None for chassis, message in latest.items()}

    def may_have_missed_news(self, chassis: str) -> bool:
        return self._conversations[chassis].was_apart

    def has_heard(self, chassis: str, status: Status) -> bool:
        """Whether the partner had this status of this host when it last spoke."""
        latest = self._conversations[chassis].latest
        return status == self._status and latest is not None and latest.heard == self._serial

    def tell(self, status: Status, now: float, *, asks: bool) -> Iterator[PacketOut]:
        """The answers that are owed, and the questions that are due. A new status is sent at once."""
        has_changed = status != self._status
        if has_changed:
            self._status = status
            self._serial += 1
        is_question = asks and (has_changed or self._asks_at == NEVER or self._asks_at <= now)
        if is_question:
            self._asks_at = now + QUESTION_INTERVAL_S
        elif not asks:
            self._asks_at = NEVER

        for chassis, conversation in self._conversations.items():
            if not (is_question or conversation.owes_answer):
                continue
            conversation.owes_answer = False
            heard = conversation.latest.serial if conversation.latest else 0
            frame = build(Message(self._serial, heard, is_question, status))
            if packet := send_to(self._db, chassis, frame):
                yield packet

    def due(self) -> float:
        """The time of the next question. The contacts matter only while this host asks, so they need no timer."""
        return self._asks_at
