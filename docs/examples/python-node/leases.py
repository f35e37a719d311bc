"""The lease protocol: one session, one watch and one series of renewals in each metadata shard."""

import os
import secrets
import sys
import threading
import time
import traceback
from dataclasses import dataclass

from cluster import Rejected
from store import Unavailable

DRIFT = 0.99 / 1.01
SAFETY_MARGIN_S = 0.25
ITEMS_MAX = 1000
LEAVE_S = 20
# A session without leases lasts 10 s.
RENEW_S_MAX = 3


def now():
    """This clock keeps counting while the machine is suspended, as a lease does."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def in_background(work):
    """An error that the protocol does not handle ends the process, which is always safe."""

    def run():
        try:
            work()
        except Rejected as error:
            print(f"storage node stopped: {error}", file=sys.stderr, flush=True)
            os._exit(1)
        except Exception:
            traceback.print_exc()
            os._exit(1)

    threading.Thread(target=run, daemon=True).start()


def contains(span, key):
    return span.start_key <= key and (not span.end_key or key < span.end_key)


@dataclass(eq=False)
class Lease:
    """One range under one epoch. A range that is split or merged is taken over anew."""

    record: object
    is_accepted: bool = False
    deadline: float = 0
    # The revision of a hand-over that has begun. The range admits no request meanwhile.
    hand_over: int = 0

    @property
    def range(self):
        return self.record.descriptor

    def item(self, **fields):
        range_id, epoch = self.range.range_id, self.range.epoch
        revision = self.range.descriptor_revision
        return dict(range_id=range_id, epoch=epoch, descriptor_revision=revision, **fields)


class Node:
    def __init__(self, cluster, store, node_id, address, keyspace):
        self.cluster, self.store, self.keyspace = cluster, store, keyspace
        # It guards all leases. A request holds it too, so none is in flight while a lease changes.
        self.lock = threading.Lock()
        self.is_stopped = False
        answer = cluster.change(
            "Register",
            node_id=node_id,
            data_uuid=store.data_uuid,
            addresses=[address],
            keyspaces=[keyspace],
            several_shards=True,
        )
        self.owner = {"node_id": node_id, "incarnation": answer.incarnation}
        self.shards = {group: Shard(self, group) for group in answer.shard_groups}
        for shard in list(self.shards.values()):
            shard.start()

    def leases(self):
        """The caller holds the lock."""
        return [lease for shard in self.shards.values() for lease in shard.leases.values()]

    def leave(self):
        """Hands the ranges to other nodes, and then releases those that nobody could take."""
        self.cluster.change("DrainNode", **self.owner)
        until = now() + LEAVE_S
        node_id = self.owner["node_id"]
        while now() < until:
            if not self.cluster.call("Ownership", "DescribeNode", node_id=node_id).ranges_movable:
                break
            time.sleep(0.1)
        with self.lock:
            self.is_stopped = True
            left = [(shard, list(shard.leases.values())) for shard in self.shards.values()]
        for shard, leases in left:
            shard.call_for("Release", [lease.item() for lease in leases])
            try:
                shard.call("CloseSession")
            except Rejected:
                pass  # A session that is not closed expires.


class Shard:
    def __init__(self, node, group):
        self.node, self.group = node, group
        # The view: this incarnation's leases by range id, complete up to the revision `as_of`.
        self.leases, self.as_of = {}, 0
        self._changed = threading.Event()
        # Shards that have split off this one, and that wait for its next renewal.
        self._children = []
        self._sequence, self._known = 0, []

    def start(self):
        in_background(self._watch)
        in_background(self._keep)

    def call(self, method, **fields):
        node = self.node
        return node.cluster.call("Ownership", method, owner=node.owner, group=self.group, **fields)

    def call_for(self, method, items):
        """Returns the reason for which each item was refused, or "" if it was not."""
        batches = (items[at : at + ITEMS_MAX] for at in range(0, len(items), ITEMS_MAX))
        answers = [self.call(method, ranges=batch) for batch in batches]
        return [outcome.refused for answer in answers for outcome in answer.outcomes]

    def _watch(self):
        owner = self.node.owner
        for frames in self.node.cluster.watch(
            group=self.group,
            node_id=owner["node_id"],
            owner_incarnation=owner["incarnation"],
            every_revision=True,
            several_shards=True,
        ):
            # A renewal must see the frames, their shard splits and their revision together.
            with self.node.lock:
                is_news = not frames[0].HasField("progress") or frames[-1].handed_on
                if is_news:
                    self._apply(frames)
                    self._changed.set()
                self.as_of = frames[-1].header.revision

    def _apply(self, frames):
        for handed_on in frames[-1].handed_on:
            self._hand_on(handed_on)
        records = {range_id: lease.record for range_id, lease in self.leases.items()}
        for frame in frames:
            if frame.snapshot.first:
                records = {}
            records.update((one.descriptor.range_id, one) for one in frame.snapshot.ranges)
            for revision in frame.changes.revisions:
                for change in revision.changes:
                    records.pop(change.before.descriptor.range_id, None)
                    records[change.after.descriptor.range_id] = change.after
        before, self.leases = self.leases, {}
        for range_id, record in records.items():
            new, old = record.descriptor, before.get(range_id)
            is_ours = new.owner == type(new.owner)(**self.node.owner)
            has_left = any(is_handed_on(new, one) for one in frames[-1].handed_on)
            if not is_ours or has_left or new.keyspace != self.node.keyspace:
                continue
            is_same = old and old.range.epoch == new.epoch and old.range.span == new.span
            self.leases[range_id] = old if is_same else Lease(record)
            self.leases[range_id].record = record

    def _hand_on(self, handed_on):
        """Follows a shard split. Its ranges keep their deadlines, and are served throughout."""
        if handed_on.group in self.node.shards:
            return
        child = self.node.shards[handed_on.group] = Shard(self.node, handed_on.group)
        self._children.append(child)
        for range_id, lease in list(self.leases.items()):
            if is_handed_on(lease.range, handed_on):
                del self.leases[range_id]
                if contains(handed_on.span, lease.range.span.start_key):
                    child.leases[range_id] = lease

    def _keep(self):
        self.call("OpenSession")
        self._changed.wait()
        while not self.node.is_stopped:
            self._changed.clear()
            with self.node.lock:
                leases = list(self.leases.values())
                for lease in leases:
                    lease.hand_over = lease.record.hand_over_revision or lease.hand_over
            self._hand_over([lease for lease in leases if lease.hand_over])
            self._accept([lease for lease in leases if not lease.is_accepted])
            self._changed.wait(self._renew() - now())

    def _hand_over(self, leases):
        items = [lease.item(hand_over_revision=lease.hand_over) for lease in leases]
        for lease, refused in zip(leases, self.call_for("Release", items)):
            if refused == "NO_SUCCESSOR":
                lease.hand_over = 0

    def _accept(self, leases):
        if not leases:
            return
        items = [lease.item() for lease in leases]
        try:
            with self.node.lock:
                stale = self.node.store.raise_marks([lease.range for lease in leases])
        except Unavailable:
            time.sleep(0.1)
            self._changed.set()  # The loop renews, and then tries again.
            return
        for lease, is_stale, refused in zip(leases, stale, self.call_for("Accept", items)):
            if is_stale and not refused:
                raise Rejected("UNTRUSTED", "the store has epochs of another cluster; delete it")
            lease.is_accepted = not refused

    def _renew(self):
        """Renews all leases, and returns the time at which the next renewal is due."""
        sent_at = now()
        with self.node.lock:
            as_of, children = self.as_of, list(self._children)
            covered = [one for one in self.leases.values() if not one.record.HasField("successor")]
        self._sequence += 1
        pair = {"sequence": self._sequence, "nonce": secrets.randbits(64)}
        try:
            answer = self.call("Renew", as_of=as_of, pair=pair, known=self._known)
        except Rejected as error:
            if error.reason == "VIEW_TOO_OLD":
                self._known = [pair]
            elif error.reason == "NO_SESSION" and not self.node.is_stopped:
                # Every deadline has passed. The watch removes the ranges.
                self._known.append(pair)
                self.call("OpenSession")
            elif not self.node.is_stopped:
                raise
            return now() + 0.1
        self._known = [pair]
        # A range that has changed since `as_of` waits for the watch and the renewal that follows.
        changed = {change.range.descriptor.range_id for change in answer.changes}
        durations = {one.keyspace: one.duration_ms / 1000 for one in answer.durations}
        with self.node.lock:
            for lease in covered:
                if lease.range.range_id not in changed and lease.range.keyspace in durations:
                    duration = durations[lease.range.keyspace]
                    lease.deadline = sent_at + duration * DRIFT - SAFETY_MARGIN_S
            del self._children[: len(children)]
        for child in children:
            child.start()
        intervals = [one.renew_interval_ms / 1000 for one in answer.durations]
        return sent_at + min([*intervals, RENEW_S_MAX])


def is_handed_on(descriptor, handed_on):
    """Whether a shard split took any of the range's keys."""
    ours, theirs = descriptor.span, handed_on.span
    return (
        descriptor.keyspace == handed_on.keyspace
        and descriptor.descriptor_revision < handed_on.revision
        and (contains(ours, theirs.start_key) or contains(theirs, ours.start_key))
    )
