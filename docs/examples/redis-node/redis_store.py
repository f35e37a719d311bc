"""A node's data in Redis, with the fences of rules 3, 9 and 10 of heartbeat.proto.

A key's address is one number: its keyspace's epoch_floor, followed by the 64 bits of its position.
The name of each Redis key starts with its address in 32 hex digits, so a span is a set of prefixes,
and a keyspace never sees the data of a deleted one with the same name.
"""

import json
import logging
import os
import secrets
import sys
import threading
import time
import uuid
from bisect import bisect_left, bisect_right
from collections import Counter, namedtuple

import redis
from serving import Rejected

ADDRESS_END = 1 << 128
Span = namedtuple("Span", "start end")
# The fence is the highest epoch or stamp of a span. The epoch of a copy is that of its sender.
Mark = namedtuple("Mark", "start end fence epoch holds")
NOTHING, PART, COPY, OWNED = "nothing", "part", "copy", "owned"
Login = namedtuple("Login", "span stamp sender_id")
Cluster = namedtuple("Cluster", "id lineage")
# The marks cover all addresses, in order. The state is in Redis, so it is lost only with the data.
# The partners are the nodes to which this one has sent copies.
State = namedtuple(
    "State", "data_uuid node_id keyspace cluster_id lineage marks partner_ids", defaults=[()]
)
PARTNERS_MAX = 1000

# The receipt of an operation lasts for an hour. Without it, a late repeat would undo later writes.
PUT = """
if not KEYS[2] or redis.call('SET', KEYS[2], '', 'NX', 'EX', 3600) then
  redis.call('SET', KEYS[1], ARGV[1])
end
"""
SIZES = """
local sizes = {}
for at, name in ipairs(KEYS) do sizes[at] = #name + redis.call('STRLEN', name) end
return sizes
"""
# MIGRATE blocks its Redis until the receiver has answered, or for this long.
MIGRATE_TIMEOUT_MS = 2000


class Refused(Exception):
    """The store has not carried out an order, or a step of a copy."""


def address_of(floor, position):
    return (floor << 64) + int.from_bytes(position.ljust(8, b"\0"), "big")


def span_of(message):
    """Returns the addresses of an OwnedRange or a SpanDrop."""
    floor = message.epoch_floor
    end = address_of(floor, message.span.end_key) if message.span.end_key else (floor + 1) << 64
    return Span(address_of(floor, message.span.start_key), end)


def clip(marks, start, end):
    """Returns the marks of a span, cut to its bounds."""
    if start >= end:
        return []
    low = bisect_right(marks, start, key=lambda mark: mark.end)
    high = bisect_left(marks, end, key=lambda mark: mark.start)
    found = marks[low:high]
    found[0] = found[0]._replace(start=start)
    found[-1] = found[-1]._replace(end=end)
    return found


def patterns_of(span):
    """Yields the key patterns that together match exactly the span."""
    start = span.start
    while start < span.end:
        digits = max(n for n in range(17) if start % 16**n == 0 and start + 16**n <= span.end)
        yield f"{start:032x}"[: 32 - digits] + "*"
        start += 16**digits


class RedisStore:
    def __init__(self, process, keyspace, node_id=""):
        self.process = process
        # This guards Redis and all below, so no fence changes between a check and its command.
        self.lock = threading.RLock()
        self.logins = {}  # Maps the Redis user of each incoming copy to its Login.
        self.watchers = {}  # Maps each outgoing copy to its span. See `access`.
        self.requests = Counter()  # This and the next count by the id of the range.
        self.network_bytes = Counter()
        if saved := process.call("GET", "state"):
            state = State(*json.loads(saved))
            self.state = state._replace(marks=[Mark(*mark) for mark in state.marks])
        else:
            marks = [Mark(0, ADDRESS_END, 0, 0, NOTHING)]
            self._save(State(str(uuid.uuid4()), node_id, keyspace, "", "", marks))
        # A copied folder would claim the original's ranges after a restore.
        if (self.state.node_id, self.state.keyspace) != (node_id, keyspace):
            owner = f"node {self.state.node_id} of keyspace {self.state.keyspace}"
            sys.exit(f"{process.folder} has the data of {owner}; a new node needs an empty folder")

    def access(self, held, position, key, value, operation):
        """Writes the value if there is one, and returns what the key holds, or None."""
        address = address_of(held.epoch_floor, position)
        name = b"%032x:value:%s" % (address, key)
        receipts = [b"%032x:receipt:%a:%s" % (address, operation, key)] if operation else []
        try:
            with self.lock:
                if (fence := self._fence_at(address)) > held.epoch:
                    raise Rejected("STALE_EPOCH", f"the store's fence is {fence}")
                if value is not None:
                    for watcher, span in self.watchers.items():
                        if span.start <= address < span.end:
                            watcher.changed[name] = len(name) + len(value)
                            watcher.changed.update((one, len(one)) for one in receipts)
                    self.process.call("EVAL", PUT, 1 + len(receipts), name, *receipts, value)
                found = self.process.call("GET", name)
                self.requests[held.id] += 1
                self.network_bytes[held.id] += len(key) + len(value or b"") + len(found or b"")
                return found
        except redis.ResponseError as error:
            raise Rejected("UNCERTAIN", f"Redis has failed: {error}") from None

    def take(self, cluster, ranges):
        """Rule 3: returns "done" or "refused" for each range."""
        with self.lock:
            self._expect_admitted(cluster)
            taken = set(filter(self._may_take, ranges))
            marks = [Mark(*span_of(held), held.epoch, held.epoch, OWNED) for held in taken]
            self._set_marks(cluster, marks)
        return ["done" if held in taken else "refused" for held in ranges]

    def add_partner(self, node_id):
        """A restore waits for the partners, so this comes before a copy sends anything."""
        with self.lock:
            if node_id not in self.state.partner_ids:
                partner_ids = [*self.state.partner_ids, node_id][-PARTNERS_MAX:]
                self._save(self.state._replace(partner_ids=partner_ids))

    def forget_partners(self, node_ids):
        with self.lock:
            kept = [one for one in self.state.partner_ids if one not in node_ids]
            self._save(self.state._replace(partner_ids=kept))

    def _may_take(self, held):
        marks = clip(self.state.marks, *span_of(held))
        fence = max(mark.fence for mark in marks)
        epoch = min(mark.epoch if mark.holds in (COPY, OWNED) else 0 for mark in marks)
        if fence <= held.epoch and epoch >= held.must_hold_epoch:
            return True
        logging.warning("refused epoch %d: fence %d, data of epoch %d", held.epoch, fence, epoch)
        return False

    def open(self, cluster, span, stamp, epoch, sender_id=""):
        """Rule 9: makes room for a copy, and returns the login for its sender."""
        with self.lock:
            if any(mark.fence >= stamp for mark in clip(self.state.marks, *span)):
                raise Refused(f"stamp {stamp} is not above the receiver's fence")
            self._set_marks(cluster, [Mark(*span, stamp, epoch, PART)])
        self._erase(span, stamp)
        user = f"{stamp}-{span.start:x}"
        password = secrets.token_hex()
        # MIGRATE reuses one connection for all copies to a Redis, and a failed login leaves it
        # logged in as before. A deposed sender could thus write as the user of another span.
        keys = [f"~{pattern}" for pattern in patterns_of(span)]
        with self.lock:
            self._expect_fence(span, stamp)
            rights = ["on", f">{password}", "+select", "+restore", *keys]
            self.process.call("ACL", "SETUSER", user, *rights)
            self.logins[user] = Login(span, stamp, sender_id)
        return {"port": self.process.port, "user": user, "password": password}

    def complete(self, cluster, span, stamp, epoch):
        """Rule 8: from now on, the copy counts as the data of its sender's epoch."""
        with self.lock:
            self._expect_fence(span, stamp)
            self._set_marks(cluster, [Mark(*span, stamp, epoch, COPY)])

    def drop(self, cluster, span, stamp):
        """Rule 10: erases the span, except where the fence is above the stamp."""
        with self.lock:
            older = [mark for mark in clip(self.state.marks, *span) if mark.fence <= stamp]
            self._set_marks(cluster, [Mark(one.start, one.end, stamp, 0, NOTHING) for one in older])
        self._erase(span, stamp)

    def scan(self, span):
        """Yields the span's keys in batches, with their sizes. SCAN walks through all of Redis."""
        pattern = os.path.commonprefix([f"{span.start:032x}", f"{span.end - 1:032x}"]) + "*"
        cursor = 0
        while cursor != b"0":
            with self.lock:
                cursor, names = self.process.call("SCAN", cursor, "MATCH", pattern, "COUNT", 1000)
                names = [name for name in names if span.start <= int(name[:32], 16) < span.end]
                sizes = self.process.call("EVAL", SIZES, len(names), *names)
            yield dict(zip(names, sizes))
            time.sleep(0.001)  # Python's locks are not fair, and requests wait for this one.

    def migrate(self, host, login, names):
        """Copies the keys' current values. After an error, they may still arrive at any time."""
        target = [host, login["port"], "", 0, MIGRATE_TIMEOUT_MS]
        options = ["COPY", "REPLACE", "AUTH2", login["user"], login["password"]]
        with self.lock:
            self.process.call("MIGRATE", *target, *options, "KEYS", *names)

    def must_yield(self, copy):
        """Two Redis servers that send to each other block each other, so the later copy waits."""
        with self.lock:
            logins = self.logins.values()
            return any(one.sender_id == copy.node_id and one.stamp < copy.stamp for one in logins)

    def expect_owned(self, span, epoch):
        if any(mark.fence > epoch for mark in clip(self.state.marks, *span)):
            raise Refused(f"the sender's data of epoch {epoch} has been dropped or replaced")

    def _expect_admitted(self, cluster):
        """The epochs and stamps of an unrelated cluster say nothing about this data."""
        state = self.state
        if not cluster.lineage and (state.lineage or state.cluster_id not in ("", cluster.id)):
            raise Refused(f"cluster {cluster.id} has not admitted the data of this node")

    def _expect_fence(self, span, stamp):
        for mark in clip(self.state.marks, *span):
            if mark.fence != stamp or mark.holds not in (PART, COPY):
                raise Refused(f"the receiver no longer has the copy with stamp {stamp}")

    def _fence_at(self, address):
        return clip(self.state.marks, address, address + 1)[0].fence

    def _erase(self, span, stamp):
        """Requests run between the batches, and so may a later take or copy, whose keys stay."""
        for batch in self.scan(span):
            with self.lock:
                if names := [name for name in batch if self._fence_at(int(name[:32], 16)) == stamp]:
                    self.process.call("UNLINK", *names)

    def _set_marks(self, cluster, changed):
        """Cuts off the senders to these spans, and then stores the marks durably."""
        self._expect_admitted(cluster)
        state = self.state
        marks = state.marks
        for mark in changed:
            for user, login in list(self.logins.items()):
                if login.span.start < mark.end and mark.start < login.span.end:
                    self.process.call("ACL", "DELUSER", user)  # This closes its connections too.
                    del self.logins[user]
            marks = [*clip(marks, 0, mark.start), mark, *clip(marks, mark.end, ADDRESS_END)]
        if changed:
            self._save(state._replace(cluster_id=cluster.id, lineage=cluster.lineage, marks=marks))

    def _save(self, state):
        """The state is replaced and never changed, so a beat can read it without the lock."""
        self.process.call("SET", "state", json.dumps(state))
        self.state = state
