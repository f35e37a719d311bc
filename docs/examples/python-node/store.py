"""A store that all nodes of a keyspace share, and that rejects older epochs.

It is one SQLite file, so a node that freezes within a transaction blocks the others until it ends.
"""

import logging
import os
import sqlite3
import threading
import time
from contextlib import contextmanager

from serving import Rejected

SCHEMA = """
CREATE TABLE IF NOT EXISTS cluster (id TEXT);
-- A mark is the highest epoch of the positions from its start to the next mark.
CREATE TABLE IF NOT EXISTS marks (start BLOB PRIMARY KEY, epoch INTEGER);
INSERT OR IGNORE INTO marks VALUES (x'', 0);
CREATE TABLE IF NOT EXISTS entries (floor INTEGER, key BLOB, value BLOB, PRIMARY KEY (floor, key));
CREATE TABLE IF NOT EXISTS operations (
  floor INTEGER, key BLOB, id TEXT, at TEXT DEFAULT CURRENT_TIMESTAMP,
  PRIMARY KEY (floor, key, id));
CREATE INDEX IF NOT EXISTS operations_by_time ON operations (at);
"""
BIND = "INSERT INTO cluster SELECT ? WHERE NOT EXISTS (SELECT * FROM cluster)"
FOREIGN = "the store is of cluster %s, not %s; check CADASTRE_ENDPOINTS, or use a new store"
MARK_AT = "SELECT epoch FROM marks WHERE start <= ?1 ORDER BY start DESC LIMIT 1"
SPLIT_MARK = f"INSERT OR IGNORE INTO marks VALUES (?1, ({MARK_AT}))"
READ_MARKS = "SELECT min(epoch), max(epoch) FROM marks WHERE start >= ? AND start < ?"
RAISE_MARKS = "UPDATE marks SET epoch = ? WHERE start >= ? AND start < ?"
RECORD = "INSERT OR IGNORE INTO operations (floor, key, id) VALUES (?, ?, ?)"
FORGET = "DELETE FROM operations WHERE at < datetime('now', '-1 day')"
GET = "SELECT value FROM entries WHERE floor = ? AND key = ?"
PUT = "REPLACE INTO entries VALUES (?, ?, ?)"


class Store:
    def __init__(self, path):
        self._lock = threading.Lock()
        # Other users must not read the data. SQLite gives its journal the same mode.
        os.close(os.open(path, os.O_CREAT | os.O_RDWR, 0o600))
        self._db = sqlite3.connect(path, timeout=60, isolation_level=None, check_same_thread=False)
        self._db.executescript(SCHEMA)

    def take_later(self, cluster, ranges, finish):
        """Fences the ranges' earlier owners in one transaction, and then calls finish for each."""
        threading.Thread(target=self._take_all, args=(cluster, ranges, finish), daemon=True).start()

    def _take_all(self, cluster, ranges, finish):
        while True:
            try:
                with self._transaction():
                    self._bind(cluster)
                    outcomes = [self._take(held) for held in ranges]
                break
            except sqlite3.Error as error:
                logging.warning("the store has failed: %s", error)
                time.sleep(1)
        for held, outcome in zip(ranges, outcomes):
            finish(held, outcome)

    def _bind(self, cluster):
        """The epochs of another cluster would fence the store's own cluster out."""
        self._db.execute(BIND, (cluster,))
        [(own,)] = self._db.execute("SELECT id FROM cluster")
        if own != cluster:
            logging.error(FOREIGN, own, cluster)
            os._exit(1)

    def _take(self, held):
        self._db.executemany(SPLIT_MARK, [(held.start,), (held.end,)])
        [(low, high)] = self._db.execute(READ_MARKS, (held.start, held.end))
        if high > held.epoch or low < held.must_hold_epoch:
            logging.warning("refused epoch %d: the store has %d to %d", held.epoch, low, high)
            return "refused"
        self._db.execute(RAISE_MARKS, (held.epoch, held.start, held.end))
        return "done"

    def access(self, held, position, key, value, operation):
        """Writes the value if there is one, and returns what the key holds, or None."""
        try:
            return self._access(held, position, key, value, operation)
        except sqlite3.Error as error:
            raise Rejected("UNCERTAIN", f"the store has failed: {error}") from None

    def _access(self, held, position, key, value, operation):
        row = (held.epoch_floor, key)
        with self._transaction():
            [(mark,)] = self._db.execute(MARK_AT, (position,))
            if mark > held.epoch:
                raise Rejected("STALE_EPOCH", f"the store has epoch {mark}")
            if value is not None:
                self._db.execute(FORGET)
                # A late repeat would otherwise undo the writes that have followed it.
                if not operation or self._db.execute(RECORD, (*row, operation)).rowcount:
                    self._db.execute(PUT, (*row, value))
            return next((found for (found,) in self._db.execute(GET, row).fetchall()), None)

    @contextmanager
    def _transaction(self):
        with self._lock, self._db:
            self._db.execute("BEGIN IMMEDIATE")
            yield
