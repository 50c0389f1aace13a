"""Tests of the OpenFlow table layout."""

from __future__ import annotations

import pytest

from pyovn.logical.lexer import LogicalError
from pyovn.logical.tables import EGRESS_LENGTH, INGRESS_LENGTH, Pipeline, Table, pipeline_of

ROOM = {Pipeline.INGRESS: 98, Pipeline.EGRESS: 78}


def test_pipelines_do_not_overlap_other_tables() -> None:
    assert Pipeline.INGRESS + INGRESS_LENGTH == Table.OUTPUT_LARGE_PACKET_DETECT
    assert Pipeline.EGRESS + EGRESS_LENGTH == Table.SAVE_INPORT
    assert [pipeline.word for pipeline in Pipeline] == ["ingress", "egress"]


def test_tables_of_a_longer_pipeline_are_free_and_move_no_other() -> None:
    places = {pipeline.openflow_table(table): pipeline for pipeline in Pipeline for table in range(ROOM[pipeline])}
    assert len(places) == sum(ROOM.values()) and max(places) < 254
    assert places.keys() & set(Table) == {Table.INGRESS, Table.EGRESS, Table.MORE_INGRESS, Table.MORE_EGRESS}
    assert all(
        pipeline_of(table) is places.get(table)
        for table in range(max(places))
        if table in places or table < Table.MORE_INGRESS
    )
    assert [Pipeline.INGRESS.openflow_table(table) for table in (33, 34)] == [41, 128]


@pytest.mark.parametrize("pipeline", Pipeline)
def test_table_without_room_is_refused(pipeline: Pipeline) -> None:
    with pytest.raises(LogicalError, match=f"only {ROOM[pipeline]} tables of the {pipeline.word} pipeline"):
        pipeline.openflow_table(ROOM[pipeline])
