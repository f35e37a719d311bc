"""A store that all nodes share, and that rejects older epochs.

It is one SQLite file, so a node that freezes within a transaction blocks the others until it ends.
"""

import secrets
import sqlite3
from contextlib import contextmanager

SCHEMA = """
CREATE TABLE IF NOT EXISTS nodes (id TEXT PRIMARY KEY, data_uuid TEXT);
CREATE TABLE IF NOT EXISTS marks (
  keyspace TEXT, start_key BLOB, end_key BLOB, epoch INTEGER,
  PRIMARY KEY (keyspace, start_key, end_key));
CREATE TABLE IF NOT EXISTS entries (
  keyspace TEXT, epoch_floor INTEGER, key BLOB, value BLOB,
  PRIMARY KEY (keyspace, epoch_floor, key));
CREATE TABLE IF NOT EXISTS operations (
  keyspace TEXT, epoch_floor INTEGER, key BLOB, id TEXT, at TEXT DEFAULT CURRENT_TIMESTAMP,
  PRIMARY KEY (keyspace, epoch_floor, key, id));
CREATE INDEX IF NOT EXISTS operations_by_time ON operations (at);
"""
READ_UUID = "SELECT data_uuid FROM nodes WHERE id = ?"
RAISE_MARK = """INSERT INTO marks VALUES (:keyspace, :start, :end, :epoch)
  ON CONFLICT DO UPDATE SET epoch = max(epoch, excluded.epoch)"""
READ_MARK = """SELECT max(epoch) FROM marks
  WHERE keyspace = :keyspace AND start_key <= :key AND (end_key = x'' OR :key < end_key)"""
HAS_HIGHER_MARK = """SELECT count(*) FROM marks WHERE keyspace = :keyspace AND epoch > :epoch
  AND (:end = x'' OR start_key < :end) AND (end_key = x'' OR :start < end_key)"""
GET = """SELECT value FROM entries
  WHERE keyspace = :keyspace AND epoch_floor = :floor AND key = :key"""
RECORD = """INSERT OR IGNORE INTO operations (keyspace, epoch_floor, key, id)
  VALUES (:keyspace, :floor, :key, :operation)"""
FORGET = "DELETE FROM operations WHERE at < datetime('now', '-1 day')"
PUT = "REPLACE INTO entries VALUES (:keyspace, :floor, :key, :value)"


class StaleEpoch(Exception):
    pass


class Unavailable(Exception):
    pass


class Store:
    def __init__(self, path, node_id):
        self._db = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
        self._db.executescript(SCHEMA)
        new = secrets.token_hex(16)
        self._db.execute("INSERT OR IGNORE INTO nodes VALUES (?, ?)", (node_id, new))
        [(self.data_uuid,)] = self._db.execute(READ_UUID, (node_id,))
        # Renewals wait for the node's lock while the store is busy, so it gives up quickly.
        self._db.execute("PRAGMA busy_timeout = 100")

    def raise_marks(self, ranges):
        """Fences the earlier owners of these ranges. Returns, for each, if it has a later one."""
        marks = [
            dict(keyspace=it.keyspace, start=it.span.start_key, end=it.span.end_key, epoch=it.epoch)
            for it in ranges
        ]
        with self._transaction():
            self._db.executemany(RAISE_MARK, marks)
            return [self._db.execute(HAS_HIGHER_MARK, mark).fetchone()[0] > 0 for mark in marks]

    def access(self, record, key, value, operation):
        """Writes the value if there is one, and returns what the key holds, or None."""
        keyspace, epoch = record.descriptor.keyspace, record.descriptor.epoch
        row = {"keyspace": keyspace, "floor": record.epoch_floor, "key": key, "value": value}
        with self._transaction():
            [(mark,)] = self._db.execute(READ_MARK, row)
            if mark > epoch:
                raise StaleEpoch(f"stale epoch {epoch}, current is {mark}")
            if value is not None:
                self._db.execute(FORGET)
                # A late repeat would otherwise undo the writes that have followed it.
                row["operation"] = operation
                if not operation or self._db.execute(RECORD, row).rowcount:
                    self._db.execute(PUT, row)
            return next((found for (found,) in self._db.execute(GET, row).fetchall()), None)

    @contextmanager
    def _transaction(self):
        try:
            self._db.execute("BEGIN IMMEDIATE")
            with self._db:
                yield
        except sqlite3.OperationalError as error:
            self._db.rollback()
            raise Unavailable(f"the store has failed: {error}") from None
