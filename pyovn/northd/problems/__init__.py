"""Reports mistakes in northbound rows. Each problem names the row, the mistake and a remedy.

The flow generators skip bad rows silently, so every skipped case needs a check here. Each check is a query for one row,
so it runs again only when its inputs change. `contents.py` lists the checks: `ovn-northd` logs and counts `PROBLEMS`,
while `SHOWN` is computed only by tools. `pyovn why` runs the same checks on the rows near a lost packet's path.

Where upstream logs the same mistake, the message begins with upstream's wording, because operators search for it.
"""
