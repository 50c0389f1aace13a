"""Which tests belong to `make quick`, `make test` and `make test-long`, and the order in which the workers take files."""

from collections import Counter, defaultdict
from pathlib import Path
from statistics import fmean

LONG = (
    "tests/api/test_forwards.py::test_python_m_pyovn_manual",
    "tests/cli/containers/test_concurrency.py",
    "tests/cli/containers/test_fuzz.py",
    "tests/cli/containers/test_host_gateway.py",
    "tests/cli/containers/test_plugin.py::test_cni_del_cleans_up",
    "tests/cli/containers/test_plugin.py::test_cni_gc_cleans_up_after",
    "tests/cli/containers/test_reclaim.py",
    "tests/cli/test_central.py",
    "tests/cli/test_flow_rows.py::test_detrace_with_rows_option",
    "tests/cli/test_ic.py",
    "tests/cli/test_json_values.py::test_json_values_round_trip",
    "tests/cli/test_northd.py::test_only_one_of_several",
    "tests/cli/test_ovsdb_server.py",
    "tests/cli/test_ovsdb_server_models.py",
    "tests/cli/test_restricted_host.py",
    "tests/cli/test_wrong.py",
    "tests/controller/test_hostile.py",
    "tests/controller/test_monitor_conditions.py::test_startup_during_changes_waits",
    "tests/controller/test_nonsense.py",
    "tests/controller/test_stale.py",
    "tests/daemons/test_abuse.py",
    "tests/daemons/test_dbserver.py::test_database_is_converted_while",
    "tests/diagnostics/doctor/test_routed_vlans.py",
    "tests/diagnostics/map/test_browser.py",
    "tests/diagnostics/map/test_lab.py",
    "tests/diagnostics/observe/test_ipfix.py",
    "tests/diagnostics/observe/test_observe.py",
    "tests/diagnostics/observe/test_signals.py",
    "tests/diagnostics/reach/test_clouds.py",
    "tests/diagnostics/reach/test_lab.py",
    "tests/diagnostics/why/test_across_hosts.py",
    "tests/diagnostics/why/test_changes.py",
    "tests/diagnostics/why/test_cluster.py",
    "tests/diagnostics/why/test_forging.py",
    "tests/diagnostics/why/test_mistakes.py",
    "tests/diagnostics/why/test_preview.py::test_frames_change_only",
    "tests/diagnostics/why/test_processes.py",
    "tests/histories/test_cloud.py",
    "tests/histories/test_compiler.py::test_database_contents_do_not",
    "tests/histories/test_databases.py::test_database_simulation_does_not",
    "tests/integration/test_clients.py",
    "tests/integration/test_ctl_commands.py",
    "tests/integration/test_ovn_ctl.py",
    "tests/integration/test_safe_restarts.py",
    "tests/integration/test_saved_flows.py",
    "tests/integration/test_standby.py",
    "tests/lab/test_ageing.py",
    "tests/lab/test_agreement.py",
    "tests/lab/test_daemons.py",
    "tests/lab/test_docs.py::test_pytest_examples_of_the_testing",
    "tests/lab/test_encap_addresses.py",
    "tests/lab/test_external_ports.py",
    "tests/lab/test_faults.py",
    "tests/lab/test_health.py",
    "tests/lab/test_like_bash.py",
    "tests/lab/test_migration.py",
    "tests/lab/test_mirrors.py",
    "tests/lab/test_nat.py",
    "tests/lab/test_prefix_delegation.py",
    "tests/lab/test_prompt.py::test_interactive_prompt_has_command",
    "tests/lab/test_prompt.py::test_saved_lab_network_has",
    "tests/lab/test_provider_network.py",
    "tests/lab/test_services.py",
    "tests/lab/test_tutorials.py::test_every_bundled_tutorial_runs",
    "tests/northd/test_routed_vlans.py",
    "tests/programs/test_invitations.py",
    "tests/programs/test_revocation_and_renewal.py",
    "tests/vswitch/datapath/python/test_exact_match.py",
    "tests/vswitch/datapath/python/test_firewalls.py",
    "tests/vswitch/datapath/python/test_ovn_features.py",
    "tests/vswitch/host/test_dummy.py",
    "tests/vswitch/host/test_switch_start.py",
    "tests/vswitch/test_forwarding.py::test_forwarding_matches_upstream",
    "tests/vswitch/test_megaflow_histories.py",
    "tests/vswitch/test_mirrors.py::test_mirroring_matches_upstream",
    "tests/vswitch/test_spanning_trees.py",
)
"""The prefixes of the ids of long tests. Tests that are marked both `integration` and `slow` are long too, except those in
`WHOLE_NETWORKS`.
"""
WHOLE_NETWORKS = ("tests/integration/test_two_hosts.py::test_vms_communicate_with_only_pyovn",)
FIRST_SEEDS = {
    "tests/histories/test_compiler.py": 4,
    "tests/histories/test_databases.py": 10,
}
"""For each file of seeded tests, the number of seeds that `make test` runs. The later seeds belong to `make test-long`."""
SAMPLED = (
    "tests/api/test_listing.py::test_each_command_runs_with_python",
    "tests/api/test_listing.py::test_api_examples_print_the",
    "tests/cli/containers/test_plugin.py::test_cni_check_names_the_broken",
    "tests/cli/containers/test_plugin.py::test_default_mtu_fits_into",
    "tests/cli/containers/test_plugin.py::test_requested_addresses_are_assigned",
    "tests/cli/test_ovsdb_client.py::test_ovsdb_client_commands_print",
    "tests/cli/test_ovsdb_client.py::test_ovsdb_client_output_matches",
    "tests/controller/test_incremental.py::test_incrementally_computed_flows_equal",
    "tests/controller/test_monitor_conditions.py::test_conditional_monitoring_gives_the_same",
    "tests/daemons/test_program.py::test_startup_error_prints_one",
    "tests/diagnostics/why/test_check.py::test_expectation_is_reported_as_ok",
    "tests/diagnostics/why/test_check.py::test_never_expectation_fails_for",
    "tests/diagnostics/why/test_preview.py::test_preview_reports_reachability_changes",
    "tests/diagnostics/why/test_preview.py::test_nbctl_check_commits_only",
    "tests/diagnostics/why/test_preview.py::test_nbctl_check_refuses_a",
    "tests/diagnostics/why/test_releases.py::test_every_diagnostic_command_reads",
    "tests/diagnostics/why/test_remedies.py::test_suggested_fix_allows_only",
    "tests/diagnostics/why/test_verdicts.py::test_why_states_the_assumptions",
    "tests/diagnostics/why/test_verdicts.py::test_working_traffic_in_an",
    "tests/integration/test_conntrack_slices.py::test_dump_count_and_flush",
    "tests/interconnect/test_incremental.py::test_restarted_ovn_ic_writes",
    "tests/interconnect/test_routes.py::test_routes_are_learned_by",
    "tests/lab/test_fragments.py::test_reassembled_datagrams_cross_tunnels",
    "tests/lab/test_network_functions.py::test_requests_and_replies_enter",
    "tests/lab/test_play.py::test_page_gives_the_same",
    "tests/lab/test_stateful_acls.py::test_connection_ends_when_an_acl",
    "tests/northd/test_shadowed.py::test_shadowed_drop_is_reported",
    "tests/openflow/test_faults.py::test_undefined_enum_values_raise",
    "tests/vswitch/test_faults.py::test_cached_megaflows_give_the",
)
"""The prefixes of test functions with several slow cases. `make test` runs one case in `SAMPLE_STEP`, and `make test-long` the others."""
SAMPLE_STEP = 4

HEAVY = ("tests/integration/", "tests/histories/", "tests/diagnostics/", "tests/cli/", "tests/api/", "tests/northd/", "tests/lab/")
"""The directories with long-running test files. They run first, so that both pytest-xdist workers finish at about the same time, on
short files.
"""

NOT_QUICK = Path(__file__).with_name("not_quick.txt")
"""The test functions of `make test` whose cases take more than `QUICK_S` on average. `make record-quick` writes it."""
QUICK_S = 0.03


def function_of(test_id):
    return test_id.partition("[")[0]


def record_not_quick(reports):
    seconds = defaultdict(lambda: defaultdict(float))
    for report in reports:
        seconds[function_of(report.nodeid)][report.nodeid] += report.duration
    NOT_QUICK.write_text("".join(f"{name}\n" for name, cases in sorted(seconds.items()) if fmean(cases.values()) > QUICK_S))


def long_tests(items):
    """The tests that belong to `make test-long`."""
    cases = Counter()
    for item in items:
        function = function_of(item.nodeid)
        if _is_long(item) or (function.startswith(SAMPLED) and cases[function] % SAMPLE_STEP):
            yield item
        cases[function] += 1


def _is_long(item):
    file = item.nodeid.partition("::")[0]
    if file in FIRST_SEEDS and "seed" in item.fixturenames:
        return item.callspec.params["seed"] >= FIRST_SEEDS[file]
    is_network = item.get_closest_marker("integration") and item.get_closest_marker("slow")
    return item.nodeid.startswith(LONG) or bool(is_network and not item.nodeid.startswith(WHOLE_NETWORKS))


def rank(item):
    """The key by which tests are sorted; it is the same for all tests of a file."""
    return next((place for place, folder in enumerate(HEAVY) if item.nodeid.startswith(folder)), len(HEAVY))
