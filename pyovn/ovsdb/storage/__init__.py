"""Database files (ovsdb(5)). `log.py` reads and appends records, and `database_file.py` connects them with a database.

A commit is appended before any client sees it, and synced too if `sync_rules.py` says so. `group_commit.py` lets
several commits share one sync.

A partial last record left by a crash is dropped with a warning; any
other damage is an error that leaves the file unchanged. Compaction writes a new file and renames it, so the old file
stays valid until then. After a failed sync nothing more is written, because later commits could be lost without notice.
"""
