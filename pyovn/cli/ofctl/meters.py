"""The commands of ovs-ofctl that change and print meters."""

from __future__ import annotations

from pyovn.openflow.messages.meters import MeterCommand, MeterConfigRequest, MeterFeaturesRequest, MeterStatsRequest
from pyovn.openflow.text.flow_formats import formats_since
from pyovn.openflow.text.meter_parse import parse_meter
from pyovn.openflow.versions import OF13

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.openflow.messages.meters import MeterMod


def _named(call: OfctlCall) -> MeterMod:
    return parse_meter("meter=" + call.word(1, "all").removeprefix("meter="), MeterCommand.DELETE)


def _send(call: OfctlCall, meter: MeterMod) -> None:
    call.connect(formats_since(OF13)).send_checked(meter)


def add_meter(call: OfctlCall) -> None:
    """`add-meter SWITCH METER`: add a meter."""
    _send(call, parse_meter(call.words[1]))


def mod_meter(call: OfctlCall) -> None:
    """`mod-meter SWITCH METER`: change a meter."""
    _send(call, parse_meter(call.words[1], MeterCommand.MODIFY))


def del_meters(call: OfctlCall) -> None:
    """`del-meters SWITCH [METER]`: delete a meter, or all."""
    _send(call, _named(call))


def dump_meters(call: OfctlCall) -> None:
    """`dump-meters SWITCH [METER]`: print meters."""
    call.dump(MeterConfigRequest(_named(call).meter_id))


def meter_stats(call: OfctlCall) -> None:
    """`meter-stats SWITCH [METER]`: print the statistics of meters."""
    call.dump(MeterStatsRequest(_named(call).meter_id))


def meter_features(call: OfctlCall) -> None:
    """`meter-features SWITCH`: print which meters the switch supports."""
    call.dump(MeterFeaturesRequest())


del_meter = del_meters
dump_meter = dump_meters
