"""The tests, in directories that mirror the package.

Hypothesis runs without a deadline, because test machines are often busy.

`conftest.py` has pytest rewrite the assertions of every module below, but not of this one: PYTEST_DONT_REWRITE
"""

from hypothesis import settings

settings.register_profile("unhurried", deadline=None)
settings.load_profile("unhurried")
