"""Settings: parsing values, the messages for invalid values and misspelled keys, and coverage of upstream's keys."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from pyovn.schemas import SETTINGS, nb_settings, sb_settings, settings_for, vswitch_settings
from pyovn.schemas.nb_settings import SwitchConfig, SwitchPortOptions
from pyovn.schemas.setting import nearest, setting_docs, settings_of

REFERENCE = json.loads((Path(__file__).parent / "reference_settings.json").read_text())
"""The keys that ovn-nb(5), ovn-sb(5), ovn-controller(8) and ovs-vswitchd.conf.db(5) of OVN 26.03 and Open vSwitch 3.7
name, by column.
"""
OURS = settings_of(nb_settings) | settings_of(sb_settings)
DECLARED = OURS | settings_of(vswitch_settings)

NOT_HERE = {
    "devices of DPDK and AF_XDP": (
        r"dpdk|pmd|vhost|emc|smc|n_[rt]xq|[rt]x-(steering|flow-ctrl|retries|flush)|flow-ctrl|xdp|mempool|"
        r"per-port-memory|userspace-tso|rxq"
    ),
    "features that OVN does not use": r"cfm|forward-bpdu|in-band|srv6|payload_type|packet_type|exts|qinq|priority-tags",
    "hardware offload": r"offload|tc-policy",
    "threads and caches of the C implementation": (
        r"threads|max-idle|revalidat|flow-limit|lb-output-action|explicit-sampled|vlan-limit"
    ),
    "bonds that measure their traffic": r"bond-(detect|miimon|rebalance)",
    "kinds of QoS besides linux-htb": r"cir|cbs|eir|ebs|perturb|quantum|latency|limit|loss|jitter",
    "keys of other programs": r"bridge-id|fake-bridge|transient|dp-(desc|sn)|egress_pkt_mark|controller-queue-size",
}
"""Patterns for the upstream keys that need no declaration, keyed by the reason."""


@pytest.mark.parametrize("column", REFERENCE)
def test_every_upstream_setting_is_declared(column):
    declared = DECLARED[column].every if column in DECLARED else {}
    missing = set(REFERENCE[column]) - declared.keys()
    assert [key for key in missing if column in OURS or not re.search("|".join(NOT_HERE.values()), key)] == []


@pytest.mark.parametrize(
    "settings", [settings for database in SETTINGS for settings in settings_for(database).values()]
)
def test_every_setting_has_a_description(settings):
    docs = setting_docs(settings)
    assert docs.keys() == settings.every.keys()
    assert all(sentence.endswith(".") for sentence in docs.values())


READ = [
    (SwitchConfig.mcast_snoop, {None: False, "true": True, "TRUE": True, "yes": False, "": False}),
    (SwitchConfig.mcast_querier, {None: True, "false": False, "False": False, "no": True}),
    (
        SwitchConfig.mcast_table_size,
        {None: 2048, "7": 7, " 7": 7, "0": 2048, "x": 2048, "99999": 2048, "9" * 5000: 2048},
    ),
    (SwitchConfig.subnet, {None: "", "10.0.0.0/24": "10.0.0.0/24"}),
]


@pytest.mark.parametrize(("setting", "cases"), READ, ids=[setting for setting, _ in READ])
def test_invalid_setting_value_is_treated_as_unset(setting, cases):
    assert {text: setting({} if text is None else {str(setting): text}) for text in cases} == cases


FAULTS = [
    (SwitchConfig.mcast_snoop, "yes", "is neither true nor false"),
    (SwitchConfig.mcast_snoop, "True", ""),
    (SwitchConfig.mcast_table_size, "abc", "is not a whole number"),
    (SwitchConfig.mcast_table_size, "0", "is not from 1 to 32766"),
    (SwitchPortOptions.activation_strategy, "rarp,na", ""),
    (SwitchPortOptions.activation_strategy, "rarp,arp", "is not any of rarp, garp, na"),
    (SwitchPortOptions.ethtype, "802.1ad", ""),
    (vswitch_settings.SwitchSettings.bundle_idle_timeout, "0", ""),
]


@pytest.mark.parametrize(("setting", "text", "fault"), FAULTS)
def test_invalid_value_gets_a_message_that_names_its_fault(setting, text, fault):
    assert setting.fault(text) == fault


SLIPS = {
    "mcast_snop": "mcast_snoop", "mcast-snoop": "mcast_snoop", "mcats_snoop": "mcast_snoop",
    "mcast_snoopp": "mcast_snoop", "vlan_passthru": "vlan-passthru", "neutron:mtu": None, "mcast_snoop": None,
    "snoop": None, "": None,
}  # fmt: skip


@pytest.mark.parametrize(("key", "meant"), SLIPS.items())
def test_misspelled_key_gets_a_suggestion(key, meant):
    assert nearest(SwitchConfig, key) == meant
