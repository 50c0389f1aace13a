"""The keys of `Chassis.other_config` for the features that a chassis has only if its switch supports them."""

from __future__ import annotations

SAMPLE_REGISTERS = "ovn-sample-with-registers"
"""The chassis supports `sample` with arguments in registers."""

FLUSH_LABELS = "ct-label-flush"
"""The chassis can flush connections by `ct_label`."""
