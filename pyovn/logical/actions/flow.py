"""Actions that control where a packet goes: output, next, clone and others."""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.logical.actions.environment import Action, EncodeEnvironment, OpenFlowActions, encode_all, format_actions
from pyovn.logical.actions.reader import OUTPORT, Reader
from pyovn.logical.lexer import LogicalError, quote
from pyovn.logical.parser import parse_int
from pyovn.logical.tables import Pipeline, Table
from pyovn.openflow import action as openflow
from pyovn.openflow import ports


class Output(Value, frozen=True):
    """`output;`: continue in the egress pipeline, or leave by the logical port."""

    def format(self) -> str:
        return "output;"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """A `resubmit` to the environment's output table."""
        return [openflow.Resubmit(table=environment.output_table)]


class Next(Value, frozen=True):
    """`next;`, `next(TABLE);` or `next(pipeline=PIPELINE, table=TABLE);`: continue in the next table or in the given
    one.
    """

    pipeline: Pipeline
    table: int
    own_pipeline: Pipeline
    own_table: int

    def format(self) -> str:
        """The shortest of the three forms of `next` that names the same table."""
        if self.pipeline is not self.own_pipeline:
            return f"next(pipeline={self.pipeline.word}, table={self.table});"
        return "next;" if self.table == self.own_table + 1 else f"next({self.table});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.Resubmit(table=self.pipeline.openflow_table(self.table))]


class Clone(Value, frozen=True):
    """`clone { ACTION… };`: run the actions on a copy."""

    actions: tuple[Action, ...]

    def format(self) -> str:
        return f"clone {{ {format_actions(self.actions)} }};"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.Clone(tuple(encode_all(self.actions, environment)))]


class Mirror(Value, frozen=True):
    """`mirror("PORT");`: send a copy to another port of the datapath."""

    port: str

    def format(self) -> str:
        return f"mirror({quote(self.port)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """A `clone` that sets the output port and resubmits to the remote output table; no actions if the port does not
        exist.
        """
        key = environment.port_key(self.port)
        if key is None:
            return []
        out = openflow.SetField(OUTPORT.field, key, OUTPORT.mask)
        # Clear `in_port`, because OpenFlow does not output a packet to the port on which it arrived.
        nowhere = openflow.set_field("in_port", ports.NONE)
        return [openflow.Clone((nowhere, out, openflow.Resubmit(table=Table.REMOTE_OUTPUT)))]


class Resubmission(Value, frozen=True):
    """An action that compiles to a single `resubmit`."""

    keyword: str
    table: Table

    def format(self) -> str:
        return f"{self.keyword};"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.Resubmit(table=self.table)]


RESUBMISSIONS = {
    "ct_snat_to_vip": Table.CT_SNAT_HAIRPIN,
    "mac_cache_use": Table.MAC_CACHE_USE,
    "flood_remote": Table.FLOOD_REMOTE_CHASSIS,
}
"""The actions that only resubmit to one OpenFlow table, with that table."""


def read_resubmission(reader: Reader) -> Resubmission:
    """Parse an action in `RESUBMISSIONS`."""
    keyword = reader.cursor.take().name
    return Resubmission(keyword, RESUBMISSIONS[keyword])


def read_output(reader: Reader) -> Output:
    reader.cursor.at += 1
    return Output()


def _read_pipeline(reader: Reader) -> Pipeline:
    cursor = reader.cursor
    for pipeline in Pipeline:
        if cursor.match_id(pipeline.word):
            return pipeline
    raise cursor.error('expecting "ingress" or "egress"')


def _read_target(reader: Reader, pipeline: Pipeline, table: int) -> tuple[Pipeline, int]:
    """Parse `pipeline=PIPELINE, table=TABLE` in any order.

    An omitted one keeps the value of the parameter with its name.
    """
    cursor = reader.cursor
    while True:
        if cursor.match_id("pipeline"):
            cursor.expect("=")
            pipeline = _read_pipeline(reader)
        elif cursor.match_id("table"):
            cursor.expect("=")
            table = parse_int(cursor)
        else:
            raise cursor.error('expecting "pipeline" or "table"')
        if not cursor.match(","):
            return pipeline, table


def read_next(reader: Reader) -> Next:
    """Parse `next`, with or without a target."""
    cursor = reader.cursor
    place = reader.place
    cursor.at += 1
    pipeline = place.pipeline
    table = place.table + 1
    if cursor.match("("):
        if cursor.kind == "int":
            table = parse_int(cursor)
        else:
            pipeline, table = _read_target(reader, pipeline, table)
        cursor.expect(")")
    if table >= place.length(pipeline):
        raise LogicalError(f'"next" action cannot advance beyond table {place.length(pipeline)}.')
    return Next(pipeline, table, place.pipeline, place.table)


def read_mirror(reader: Reader) -> Mirror:
    """Parse `mirror("PORT")`."""
    reader.cursor.at += 1
    reader.cursor.expect("(")
    port = reader.string("port name string")
    reader.cursor.expect(")")
    return Mirror(port)
