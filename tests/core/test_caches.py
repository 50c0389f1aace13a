"""The caches that a daemon clears as its network changes."""

from pyovn.core.caches import LONG_TEXT, MAX_LONG_TEXT, TURNOVER, clear_caches, clearable_cache, text_cache


@clearable_cache(1 << 16)
def words_of(text):
    return text.split()


def test_caches_are_cleared_after_much_long_text_although_few_flows_were_removed():
    clear_caches()
    length = 100 * LONG_TEXT
    for version in range(100):
        words_of(f"{version} ".ljust(length, "x"))
        TURNOVER.note(1, lambda: 100_000)
        assert words_of.cache_info().currsize * length <= MAX_LONG_TEXT


def test_caches_stay_while_nothing_is_removed():
    clear_caches()
    words_of("x" * (MAX_LONG_TEXT + 1))
    TURNOVER.note(0, lambda: 0)
    assert words_of.cache_info().currsize == 1


def test_text_cache_is_bounded_and_is_cleared_with_the_others():
    calls = []
    remember = text_cache(10)(calls.append)
    for text in ("a", "a", *map(str, range(10)), "a", "a"):
        remember(text)
    assert calls.count("a") == 2

    remember("x" * (MAX_LONG_TEXT + 1))
    TURNOVER.note(1, lambda: 100_000)
    remember("a")
    assert calls.count("a") == 3
