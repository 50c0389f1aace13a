"""Questions about a directory, an archive or several availability zones.

`network.py` loads the zones that a question needs, and joins them with `model/zones/`. `answer.py` asks the question
and tests the fix in its zone, and `causes.py` blames a loss on zones that disagree.
"""
