"""The tests, in directories that mirror the package.

Hypothesis runs without a deadline, because test machines are often busy.
"""

from hypothesis import settings

settings.register_profile("unhurried", deadline=None)
settings.load_profile("unhurried")
