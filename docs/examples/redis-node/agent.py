"""Redis, sharded by Cadastre. This agent runs one redis-server, and serves GET and PUT over HTTP.

    python3 agent.py ID PORT KEYSPACE

The data is in ./ID.redis. The node in ../python-node follows rules 1 to 6 of heartbeat.proto, and
this one adds rules 7 to 10, with which ranges move between the nodes' Redis servers.
"""

import itertools
import logging
import queue
import sys
import threading
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent / "python-node"))

import redis
from copies import Receiver, Sender
from heartbeat import TICKETS_MAX, Node, pb
from ranges import now_ms
from redis_log import MAINTAIN_SECONDS, RedisLog
from redis_process import RedisProcess
from redis_store import NOTHING, OWNED, Cluster, RedisStore, Refused, span_of
from serving import listen, run

UNREADY_SECONDS = 5
UNREADY_MAX = 256
PAGE_SPANS = 5_000  # With the longest keyspace name, they take half of a beat.


class RedisNode(Node):
    """A beat must not wait for Redis, so no code takes the store's lock while it has the node's."""

    def __init__(self, identity, store):
        super().__init__(identity, store)
        self.cluster = Cluster("", "")  # It has a lineage once the data has been admitted.
        self.senders = {}  # Maps the stamp and the span of each outgoing copy to its Sender.
        self.drops = queue.SimpleQueue()
        self.dropping = {}  # Maps the ticket of each queued drop to whether it has been finished.
        self.wants_stored, self.stored_offset = False, 0
        self.listed = None  # The reading of the stored spans from which the pages are cut.
        self.activity = None

    def _fill(self, beat):
        super()._fill(beat)
        for sender in self.senders.values():
            status = beat.copies.add()
            status.CopyFrom(sender.status)
            status.ticket = sender.held.copy.ticket
            if sender.is_caught_up and not status.error:
                beat.done.append(status.ticket)
        # If this beat is lost, the server repeats the drop, which does no harm.
        beat.done.extend(ticket for ticket, is_done in self.dropping.items() if is_done)
        self.dropping = {ticket: False for ticket, is_done in self.dropping.items() if not is_done}
        del beat.done[TICKETS_MAX:]
        if self.activity is not None:
            beat.activity.CopyFrom(self.activity)
            self.activity = None
        if time.monotonic() - self.store.process.busy_since > UNREADY_SECONDS:
            for held in itertools.islice(self.ranges, UNREADY_MAX):
                beat.unready.add(id=held.id, epoch=held.epoch, why="its Redis does not answer")
        beat.partner_ids.extend(self.store.state.partner_ids)
        if self.wants_stored:
            self._fill_page(beat.stored_page)

    def _fill_page(self, page):
        if self.stored_offset == 0:
            self.listed = self._stored()
        page.offset, end = self.stored_offset, self.stored_offset + PAGE_SPANS
        page.has_more = end < len(self.listed.spans)
        page.data.lineage, page.data.cluster_id = self.listed.lineage, self.listed.cluster_id
        page.data.spans.extend(self.listed.spans[page.offset : end])

    def _stored(self):
        state = self.store.state
        lineage = self.cluster.lineage or state.lineage
        stored = pb.StoredData(lineage=lineage, cluster_id=state.cluster_id)
        for mark in state.marks:
            if mark.holds != NOTHING:
                one = stored.spans.add(keyspace=state.keyspace, epoch=mark.epoch)
                one.epoch_floor = mark.start >> 64
                one.is_copy = mark.holds != OWNED
                one.span.start_key = bound_of(mark.start)
                one.span.end_key = bound_of(mark.end)
        return stored

    def _apply(self, answer):
        self.cluster = Cluster(answer.cluster_id, answer.lineage or self.cluster.lineage)
        self.wants_stored, self.stored_offset = answer.wants_stored, answer.stored_offset
        super()._apply(answer)
        if removed_ids := list(answer.removed_partner_ids):
            threading.Thread(target=self._forget, args=(removed_ids,), daemon=True).start()
        if answer.updates:
            self._follow_copies()
        for drop in answer.drops:
            if drop.ticket not in self.dropping:
                self.dropping[drop.ticket] = False
                self.drops.put((self.cluster, drop))

    def _forget(self, node_ids):
        try:
            self.store.forget_partners(node_ids)
        except redis.ResponseError as error:  # The server names these nodes again.
            logging.warning("could not forget removed nodes: %s", error)

    def _follow_copies(self):
        """Rule 7: starts, continues and stops the senders, as the ranges now say."""
        copying = (held for held in self.ranges if held.HasField("copy"))
        wanted = {(held.copy.stamp, span_of(held)): held for held in copying}
        for key in self.senders.keys() - wanted.keys():
            self.senders.pop(key).stopped.set()
        for key, held in wanted.items():
            if key not in self.senders:
                self.senders[key] = Sender(self, held)
                threading.Thread(target=self.senders[key].run, daemon=True).start()
            self.senders[key].held = held

    def _release(self, held):
        if not held.HasField("copy"):  # Rule 8: otherwise, the sender lists the ticket.
            super()._release(held)

    def _take(self, ranges):
        threading.Thread(target=self._keep_taking, args=(ranges,), daemon=True).start()

    def _keep_taking(self, ranges):
        """If the store cannot take the ranges now, they are neither done nor refused."""
        while ranges:
            with self.lock:
                cluster = self.cluster
                ranges = [held for held in ranges if self.ranges.find(held.start) is held]
            try:
                for held, outcome in zip(ranges, self.store.take(cluster, ranges)):
                    self.finish(held, outcome)
                return
            except (Refused, redis.ResponseError) as error:
                self._log("cannot take ranges", str(error))
                time.sleep(1)

    def keep_dropping(self):
        while True:
            cluster, drop = self.drops.get()
            try:
                if drop.keyspace in self.identity.keyspaces:
                    self.store.drop(cluster, span_of(drop), drop.stamp)
            except (Refused, redis.ResponseError) as error:
                self._log("cannot drop a span", str(error))
                with self.lock:
                    del self.dropping[drop.ticket]
            else:
                with self.lock:
                    self.dropping[drop.ticket] = True
                    self.hurry()

    def keep_measuring(self):
        """This reports the space on disk. If memory would run out first, report that instead."""
        store = self.store
        log = RedisLog(store.process)
        while True:
            began_ms = now_ms()
            time.sleep(MAINTAIN_SECONDS)
            activity = pb.NodeActivity()
            with store.lock:
                log.maintain()
                for range_id, count in store.requests.most_common(10_000):
                    size = store.network_bytes[range_id]
                    activity.ranges.add(id=range_id, requests=count, network_bytes=size)
                store.requests.clear()
                store.network_bytes.clear()
            activity.free_bytes = log.room_bytes
            activity.stored_bytes = log.data_bytes
            activity.elapsed_ms = now_ms() - began_ms
            with self.lock:
                self.activity = activity


def bound_of(address):
    """The first and the last bound of a keyspace are empty."""
    position = address % (1 << 64)
    return position.to_bytes(8, "big") if position else b""


def main():
    if len(sys.argv) != 4:
        sys.exit("usage: python3 agent.py ID PORT KEYSPACE")
    node_id, port, keyspace = sys.argv[1:]
    process = RedisProcess(f"{node_id}.redis")
    store = RedisStore(process, keyspace, node_id)
    identity = pb.NodeIdentity(node_id=node_id, keyspaces=[keyspace], reports_stored=True)
    identity.data_uuid = store.state.data_uuid
    node = RedisNode(identity, store)
    receiver, identity.copy_address = listen(0, Receiver, node)
    background = [process.watch, receiver.serve_forever, node.keep_dropping, node.keep_measuring]
    run(node, int(port), *background)


if __name__ == "__main__":
    main()
