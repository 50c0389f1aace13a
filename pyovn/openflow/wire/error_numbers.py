"""The error types and codes of each version.

Many errors began as experimenter errors, and were renumbered in the standard.
"""

from __future__ import annotations

from functools import cache

from pyovn.openflow.error import NICIRA, ONF, Fault
from pyovn.openflow.versions import OF10, OF11, OF12, OF13, OF14, OF15, version_range

ErrorNumbers = tuple[int, int, int]
"""An error's (type, code, experimenter id)."""

_NEVER = OF15 + 1
_SINCE = {
    "OFPHFC_INCOMPATIBLE": OF10, "OFPBRC_BAD_TABLE_ID": OF11, "OFPBRC_IS_SECONDARY": OF12,
    "OFPBRC_MULTIPART_BUFFER_OVERFLOW": OF13, "OFPBRC_MULTIPART_REQUEST_TIMEOUT": OF14,
    "OFPBRC_MULTIPART_BAD_SCHED": OF15, "OFPBAC_BAD_TYPE": OF10, "OFPBAC_BAD_OUT_GROUP": OF11,
    "OFPBAC_BAD_SET_TYPE": OF12, "OFPBAC_BAD_SET_MASK": OF15, "OFPBIC_UNKNOWN_INST": OF11, "OFPBIC_BAD_EXP_TYPE": OF12,
    "OFPBIC_DUP_INST": OF14, "OFPBMC_BAD_TYPE": OF11, "OFPBMC_BAD_MASK": OF12, "OFPFMFC_UNKNOWN": OF11,
    "OFPFMFC_BAD_FLAGS": OF12, "OFPFMFC_CANT_SYNC": OF14, "OFPFMFC_BAD_EMERG_TIMEOUT": _NEVER,
    "OFPGMFC_GROUP_EXISTS": OF11, "OFPGMFC_CHAINED_GROUP": OF12, "OFPGMFC_UNKNOWN_BUCKET": OF15,
    "OFPPMFC_BAD_PORT": OF11, "OFPPMFC_EPERM": OF12, "OFPTMFC_BAD_TABLE": OF11, "OFPTMFC_EPERM": OF12,
    "OFPQOFC_BAD_PORT": OF11, "OFPSCFC_EPERM": OF12, "OFPRRFC_ID_UNSUP": OF15, "OFPMMFC_UNKNOWN": OF13,
    "OFPTFFC_BAD_CAPA": OF15, "OFPBPC_BAD_TYPE": OF14, "OFPBFC_SCHED_NOT_SUPPORTED": OF15, "NXBRC_NXM_INVALID": OF12,
    "OFPBFC_BAD_VERSION": OF14, "NXR_NOT_SUPPORTED": OF12, "NXBAC_BAD_HEADER_TYPE": OF13,
    "NXBAC_CT_DATAPATH_SUPPORT": OF12, "NXTFFC_DUP_TABLE": OF13,
}  # fmt: skip
"""The first OpenFlow version in which an error has the type and code that `Fault` gives it. Each entry also applies to
the following members of `Fault`, up to the next entry.
"""

_EARLIER: dict[Fault, dict[str, ErrorNumbers]] = {
    Fault.OFPBRC_BAD_TABLE_ID: {"1.0": (1, 512, NICIRA)},
    Fault.OFPBRC_IS_SECONDARY: {"1.0-1.1": (1, 5, 0)},
    Fault.OFPBRC_BAD_PORT: {"1.0-1.1": (1, 514, NICIRA)},
    Fault.OFPBRC_MULTIPART_REQUEST_TIMEOUT: {"1.3": (2640, 0, ONF)},
    Fault.OFPBRC_MULTIPART_REPLY_TIMEOUT: {"1.3": (2641, 0, ONF)},
    Fault.OFPBAC_BAD_OUT_GROUP: {"1.0": (2, 9, NICIRA)},
    Fault.OFPBAC_MATCH_INCONSISTENT: {"1.0": (1, 522, NICIRA)},
    Fault.OFPBAC_BAD_SET_TYPE: {"1.0-1.1": (1, 523, NICIRA)},
    Fault.OFPBAC_BAD_SET_LEN: {"1.0-1.1": (1, 524, NICIRA)},
    Fault.OFPBAC_BAD_SET_ARGUMENT: {"1.0-1.1": (1, 525, NICIRA)},
    Fault.OFPBAC_BAD_SET_MASK: {"1.3-1.4": (4250, 0, ONF)},
    Fault.OFPBIC_UNSUP_INST: {"1.0": (2, 257, NICIRA)},
    Fault.OFPBIC_BAD_EXP_TYPE: {"1.1": (3, 5, 0)},
    Fault.OFPBIC_DUP_INST: {"1.1": (3, 256, NICIRA), "1.2-1.3": (2600, 0, ONF)},
    Fault.OFPBMC_BAD_WILDCARDS: {"1.0": (1, 262, NICIRA)},
    Fault.OFPBMC_BAD_FIELD: {"1.0": (0, 263, NICIRA)},
    Fault.OFPBMC_BAD_VALUE: {"1.0": (1, 258, NICIRA)},
    Fault.OFPBMC_BAD_MASK: {"1.0-1.1": (1, 259, NICIRA)},
    Fault.OFPBMC_BAD_PREREQ: {"1.0-1.1": (1, 260, NICIRA)},
    Fault.OFPBMC_DUP_FIELD: {"1.0-1.1": (1, 261, NICIRA)},
    Fault.OFPFMFC_TABLE_FULL: {"1.0": (3, 0, 0)},
    Fault.OFPFMFC_OVERLAP: {"1.0": (3, 1, 0)},
    Fault.OFPFMFC_EPERM: {"1.0": (3, 2, 0)},
    Fault.OFPFMFC_BAD_COMMAND: {"1.0": (3, 4, 0)},
    Fault.OFPFMFC_BAD_FLAGS: {"1.0": (3, 258, NICIRA), "1.1": (5, 258, NICIRA)},
    Fault.OFPFMFC_BAD_PRIORITY: {"1.3": (2360, 0, ONF)},
    Fault.OFPFMFC_BAD_EMERG_TIMEOUT: {"1.0": (3, 3, 0)},
    Fault.OFPFMFC_UNSUPPORTED: {"1.0": (3, 5, 0)},
    Fault.OFPGMFC_GROUP_EXISTS: {"1.0": (6, 0, NICIRA)},
    Fault.OFPGMFC_INVALID_GROUP: {"1.0": (6, 1, NICIRA)},
    Fault.OFPGMFC_WEIGHT_UNSUPPORTED: {"1.0": (6, 2, NICIRA)},
    Fault.OFPGMFC_OUT_OF_GROUPS: {"1.0": (6, 3, NICIRA)},
    Fault.OFPGMFC_OUT_OF_BUCKETS: {"1.0": (6, 4, NICIRA)},
    Fault.OFPGMFC_CHAINING_UNSUPPORTED: {"1.0": (6, 5, NICIRA)},
    Fault.OFPGMFC_WATCH_UNSUPPORTED: {"1.0": (6, 6, NICIRA)},
    Fault.OFPGMFC_LOOP: {"1.0": (6, 7, NICIRA)},
    Fault.OFPGMFC_UNKNOWN_GROUP: {"1.0": (6, 8, NICIRA)},
    Fault.OFPGMFC_CHAINED_GROUP: {"1.0": (6, 9, NICIRA)},
    Fault.OFPGMFC_BAD_TYPE: {"1.0": (6, 10, NICIRA)},
    Fault.OFPGMFC_BAD_COMMAND: {"1.0": (6, 11, NICIRA)},
    Fault.OFPGMFC_BAD_BUCKET: {"1.0": (6, 12, NICIRA)},
    Fault.OFPGMFC_BAD_WATCH: {"1.0": (6, 13, NICIRA)},
    Fault.OFPGMFC_EPERM: {"1.0": (6, 14, NICIRA)},
    Fault.OFPGMFC_UNKNOWN_BUCKET: {"1.0": (6, 15, NICIRA)},
    Fault.OFPGMFC_BUCKET_EXISTS: {"1.0": (6, 16, NICIRA)},
    Fault.OFPPMFC_BAD_PORT: {"1.0": (4, 0, 0)},
    Fault.OFPPMFC_BAD_HW_ADDR: {"1.0": (4, 1, 0)},
    Fault.OFPQOFC_BAD_PORT: {"1.0": (5, 0, 0)},
    Fault.OFPQOFC_BAD_QUEUE: {"1.0": (5, 1, 0)},
    Fault.OFPQOFC_EPERM: {"1.0": (5, 2, 0)},
    Fault.OFPRRFC_BAD_ROLE: {"1.0-1.1": (1, 513, NICIRA)},
    Fault.OFPBPC_BAD_TYPE: {"1.0-1.1": (13, 2, NICIRA), "1.2": (25, 0, NICIRA), "1.3": (13, 2, 0)},
    Fault.OFPBPC_BAD_LEN: {"1.0-1.1": (13, 3, NICIRA), "1.2": (26, 0, NICIRA), "1.3": (13, 3, 0)},
    Fault.OFPBPC_BAD_VALUE: {"1.0-1.1": (13, 4, NICIRA), "1.2": (27, 0, NICIRA), "1.3": (13, 4, 0)},
    Fault.OFPBPC_TOO_MANY: {"1.0-1.1": (14, 3, NICIRA), "1.2": (28, 0, NICIRA), "1.3": (4443, 0, ONF)},
    Fault.OFPBPC_DUP_TYPE: {"1.0-1.1": (14, 4, NICIRA), "1.2": (29, 0, NICIRA), "1.3": (4444, 0, ONF)},
    Fault.OFPBPC_BAD_EXPERIMENTER: {"1.0-1.1": (14, 5, NICIRA), "1.2": (30, 0, NICIRA), "1.3": (4445, 0, ONF)},
    Fault.OFPBPC_BAD_EXP_TYPE: {"1.0-1.1": (14, 6, NICIRA), "1.2": (31, 0, NICIRA), "1.3": (4446, 0, ONF)},
    Fault.OFPBPC_BAD_EXP_VALUE: {"1.0-1.1": (14, 7, NICIRA), "1.2": (32, 0, NICIRA), "1.3": (4447, 0, ONF)},
    Fault.OFPBPC_EPERM: {"1.0-1.1": (14, 8, NICIRA), "1.2": (33, 0, NICIRA), "1.3": (4448, 0, ONF)},
    Fault.OFPACFC_INVALID: {"1.3": (2370, 0, ONF)},
    Fault.OFPACFC_UNSUPPORTED: {"1.3": (2371, 0, ONF)},
    Fault.OFPACFC_EPERM: {"1.3": (2372, 0, ONF)},
    Fault.OFPMOFC_MONITOR_EXISTS: {"1.0-1.1": (1, 517, NICIRA), "1.2-1.3": (6, 0, NICIRA)},
    Fault.OFPMOFC_UNKNOWN_MONITOR: {"1.0-1.1": (1, 519, NICIRA), "1.2-1.3": (8, 0, NICIRA)},
    Fault.OFPMOFC_BAD_FLAGS: {"1.0-1.1": (1, 518, NICIRA), "1.2-1.3": (7, 0, NICIRA)},
    Fault.OFPBFC_UNKNOWN: {"1.3": (2300, 0, ONF)},
    Fault.OFPBFC_EPERM: {"1.3": (2301, 0, ONF)},
    Fault.OFPBFC_BAD_ID: {"1.3": (2302, 0, ONF)},
    Fault.OFPBFC_BUNDLE_EXIST: {"1.3": (2303, 0, ONF)},
    Fault.OFPBFC_BUNDLE_CLOSED: {"1.3": (2304, 0, ONF)},
    Fault.OFPBFC_OUT_OF_BUNDLES: {"1.3": (2305, 0, ONF)},
    Fault.OFPBFC_BAD_TYPE: {"1.3": (2306, 0, ONF)},
    Fault.OFPBFC_BAD_FLAGS: {"1.3": (2307, 0, ONF)},
    Fault.OFPBFC_MSG_BAD_LEN: {"1.3": (2308, 0, ONF)},
    Fault.OFPBFC_MSG_BAD_XID: {"1.3": (2309, 0, ONF)},
    Fault.OFPBFC_MSG_UNSUP: {"1.3": (2310, 0, ONF)},
    Fault.OFPBFC_MSG_CONFLICT: {"1.3": (2311, 0, ONF)},
    Fault.OFPBFC_MSG_TOO_MANY: {"1.3": (2312, 0, ONF)},
    Fault.OFPBFC_MSG_FAILED: {"1.3": (2313, 0, ONF)},
    Fault.OFPBFC_TIMEOUT: {"1.3": (2314, 0, ONF)},
    Fault.OFPBFC_BUNDLE_IN_PROGRESS: {"1.3": (2315, 0, ONF)},
    Fault.NXBRC_NXM_INVALID: {"1.0-1.1": (1, 256, NICIRA)},
    Fault.NXBRC_NXM_BAD_TYPE: {"1.0-1.1": (1, 257, NICIRA)},
    Fault.NXBRC_MUST_BE_ZERO: {"1.0-1.1": (1, 515, NICIRA)},
    Fault.NXBRC_BAD_REASON: {"1.0-1.1": (1, 516, NICIRA)},
    Fault.NXBRC_FM_BAD_EVENT: {"1.0-1.1": (1, 520, NICIRA)},
    Fault.NXBRC_UNENCODABLE_ERROR: {"1.0-1.1": (1, 521, NICIRA)},
    Fault.NXBAC_MUST_BE_ZERO: {"1.0-1.1": (2, 256, NICIRA)},
    Fault.NXFMFC_HARDWARE: {"1.0-1.1": (5, 256, NICIRA)},
    Fault.NXFMFC_BAD_TABLE_ID: {"1.0-1.1": (5, 257, NICIRA)},
    Fault.NXBAC_BAD_CONJUNCTION: {"1.0-1.1": (2, 526, NICIRA)},
    Fault.NXTTMFC_BAD_COMMAND: {"1.0-1.1": (1, 527, NICIRA)},
    Fault.NXTTMFC_BAD_OPT_LEN: {"1.0-1.1": (1, 528, NICIRA)},
    Fault.NXTTMFC_BAD_FIELD_IDX: {"1.0-1.1": (1, 529, NICIRA)},
    Fault.NXTTMFC_TABLE_FULL: {"1.0-1.1": (1, 530, NICIRA)},
    Fault.NXTTMFC_ALREADY_MAPPED: {"1.0-1.1": (1, 531, NICIRA)},
    Fault.NXTTMFC_DUP_ENTRY: {"1.0-1.1": (1, 532, NICIRA)},
    Fault.NXR_NOT_SUPPORTED: {"1.0-1.1": (1, 533, NICIRA)},
    Fault.NXR_STALE: {"1.0-1.1": (1, 534, NICIRA)},
    Fault.NXST_NOT_CONFIGURED: {"1.0-1.1": (1, 535, NICIRA)},
    Fault.NXFMFC_INVALID_TLV_FIELD: {"1.0-1.1": (1, 536, NICIRA)},
    Fault.NXTTMFC_INVALID_TLV_DEL: {"1.0-1.1": (1, 537, NICIRA)},
    Fault.NXBAC_CT_DATAPATH_SUPPORT: {"1.0-1.1": (1, 265, NICIRA)},
    Fault.NXBMC_CT_DATAPATH_SUPPORT: {"1.0-1.1": (1, 264, NICIRA)},
}


@cache
def _table(version: int) -> dict[ErrorNumbers, ErrorNumbers | None]:
    table = {}
    since = OF10
    for fault in Fault:
        since = _SINCE.get(fault.name, since)
        earlier = (
            numbers for versions, numbers in _EARLIER.get(fault, {}).items() if version in version_range(versions)
        )
        table[fault.value] = fault.value if version >= since else next(earlier, None)
    return table


def numbers_in(latest: ErrorNumbers, version: int) -> ErrorNumbers | None:
    """Translate an error's latest numbers to those of `version`, or None if that version lacks the error.

    Unknown numbers are returned unchanged.
    """
    return _table(min(version, OF15)).get(latest, latest)


def latest_numbers(numbers: ErrorNumbers, version: int) -> ErrorNumbers:
    """The inverse of `numbers_in`."""
    return next((latest for latest, found in _table(min(version, OF15)).items() if found == numbers), numbers)
