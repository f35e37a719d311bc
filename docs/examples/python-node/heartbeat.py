"""The node's side of Ownership.Heartbeat. The numbered rules are those of heartbeat.proto."""

import collections
import itertools
import logging
import queue
import random
import sys
import threading
import time

import grpc
from cadastre.v1 import heartbeat_pb2 as pb
from ranges import Ranges, now_ms

FINAL = "INVALID_ARGUMENT PERMISSION_DENIED FAILED_PRECONDITION NOT_FOUND ALREADY_EXISTS".split()
HEALTH_CHECK = "/grpc.health.v1.Health/Check"
TICKETS_MAX = 10_000
PROMPT_MS = 500
REDIAL_EVERY_MS = 60_000
STALLED = (
    "this process was stalled for %.1f s, and loses its ranges if their leases end meanwhile; "
    "run work that holds the GIL in another process, or give the keyspace a longer lease"
)


def report_stalls():
    """A stall delays the beats, which would otherwise look like the fault of a server."""
    last_ms = now_ms()
    while True:
        time.sleep(0.5)
        before_ms, last_ms = last_ms, now_ms()
        if last_ms - before_ms > 2000:
            logging.warning(STALLED, (last_ms - before_ms) / 1000)


class Node:
    def __init__(self, identity, store):
        self.identity, self.store, self.cluster_id = identity, store, ""
        self.lock = threading.Condition()  # It guards all below, and is never held during I/O.
        self.ranges, self.state = Ranges(), pb.NODE_RUNNING
        self.running = []  # The position of each running request.
        self.outcomes = {}  # Maps a range to "done" or "refused", until an update replaces it.
        self.token, self.has_news, self.logged = b"", False, {}
        self.timeout_ms, self.timeout_ms_max = 10_000, 30_000
        self.sent_ms, self.stand_by_ms, self.checks = 0, now_ms() + random.uniform(2000, 10_000), []
        self.reconnects = {}  # Maps a server to the call that waits for it to come back.

    def run(self, channels, dial):
        """Rule 1: beats at one server after another, and returns when the node has left.

        The channels stay open, because a new connection costs a slow server more than many beats.
        """
        threading.Thread(target=report_stalls, daemon=True).start()
        backoff, failures, redial_ms = 0.1, 0, 0
        servers = collections.deque(random.sample(list(channels), len(channels)))
        while True:
            server = servers[0]
            # The network may have dropped all connections, or a balancer's may lead nowhere.
            if failures >= 2 and now_ms() >= redial_ms:
                channels[server].close()
                channels[server], redial_ms = dial(server), now_ms() + REDIAL_EVERY_MS
            beats, inbox = queue.SimpleQueue(), queue.SimpleQueue()
            call = channels[server].stream_stream("/cadastre.v1.Ownership/Heartbeat")
            stream = call(iter(beats.get, None))
            threading.Thread(target=self._read, args=(stream, inbox), daemon=True).start()
            try:
                while answer := self._exchange(beats, inbox):
                    self._log(server, answer.notice)
                    if answer.closed:
                        return
                    for added in set(answer.servers) - set(servers):
                        channels[added] = dial(added)
                        servers.append(added)
                    self._stand_by(channels[other] for other in channels if other != server)
                    with self.lock:
                        self._apply(answer)
                        pause, backoff, failures = answer.next_ms / 1000, 0.1, 0
                        self.lock.wait_for(lambda: self.has_news or inbox.qsize(), pause)
                self._log(server, f"{stream.code().name}: {stream.details()}")
                if stream.code().name in FINAL:
                    sys.exit(1)
                self._reconnect(server, channels[server])
            except queue.Empty:
                self._log(server, "no answer in time")
                self.timeout_ms = min(1.5 * self.timeout_ms, self.timeout_ms_max)
            finally:
                stream.cancel()  # The server then drops a beat that still waits there.
                beats.put(None)
            time.sleep(random.uniform(0, backoff))
            backoff, failures = min(2 * backoff, 1), failures + 1
            servers.rotate(-1)

    def hurry(self, state=pb.NODE_RUNNING):
        """Asks for a beat now. Rule 6: the state only moves forward."""
        with self.lock:
            self.state, self.has_news = max(self.state, state), True
            self.lock.notify()

    def _stand_by(self, others):
        """Connects to the other servers while answers are prompt, so a failover need not."""
        if now_ms() < self.stand_by_ms or now_ms() - self.sent_ms > PROMPT_MS:
            return
        self.stand_by_ms = now_ms() + random.uniform(30_000, 90_000)
        calls = (other.unary_unary(HEALTH_CHECK) for other in others)
        # gRPC cancels a call whose future is not kept.
        self.checks = [call.future(b"", timeout=20) for call in calls]

    def _reconnect(self, server, channel):
        """Older versions of gRPC take many seconds to reconnect, unless a call is waiting."""
        if server not in self.reconnects or self.reconnects[server].done():
            call = channel.unary_unary(HEALTH_CHECK)
            self.reconnects[server] = call.future(b"", timeout=20, wait_for_ready=True)

    def _read(self, stream, inbox):
        message = True
        while message:
            try:
                message = pb.HeartbeatResponse.FromString(next(stream))
            except (grpc.RpcError, StopIteration):
                message = None
            with self.lock:
                inbox.put(message)
                self.lock.notify()

    def _exchange(self, beats, inbox):
        """Sends a beat. Returns its answer, or None if the stream has ended."""
        self.sent_ms = now_ms()
        beat = pb.HeartbeatRequest(node=self.identity, token=self.token, clock_ms=self.sent_ms)
        with self.lock:
            self.has_news = False
            self._fill(beat)
        beats.put(beat.SerializeToString())
        while (message := inbox.get(timeout=self.timeout_ms / 1000)) and message.bell:
            pass
        return message

    def _fill(self, beat):
        """Rules 5 and 6: a release and a stop wait for the running requests."""
        beat.state = min(self.state, pb.NODE_LEAVING) if self.running else self.state
        busy = set(map(self.ranges.find, self.running))
        for held, outcome in itertools.islice(self.outcomes.items(), TICKETS_MAX):
            if held.order == pb.ORDER_TAKE or held not in busy:
                getattr(beat, outcome).append(held.ticket)

    def _apply(self, answer):
        """Rule 2: the caller holds the lock, so no request sees half of an answer."""
        self.token, self.timeout_ms, to_take = answer.token, answer.timeout_ms, []
        self.cluster_id, self.timeout_ms_max = answer.cluster_id, answer.timeout_ms_max
        self.ranges.leases.update(answer.leases)
        for update in answer.updates:
            if update.keyspace not in self.identity.keyspaces:
                continue
            dropped, added = self.ranges.replace(update)
            for held in dropped:
                self.outcomes.pop(held, None)
            for held in added:
                if held.order == pb.ORDER_TAKE:
                    to_take.append(held)
                elif held.order == pb.ORDER_RELEASE:
                    self._release(held)
        if to_take:
            self._take(to_take)
        if answer.drained and self.state == pb.NODE_LEAVING:
            self.hurry(pb.NODE_STOPPED)

    def _take(self, ranges):
        """Rule 3: the store works in the background, so it cannot delay a beat."""
        self.store.take_later(self.cluster_id, ranges, self.finish)

    def _release(self, held):
        self.finish(held, "done")

    def finish(self, held, outcome):
        """Lists the range's ticket as "done" or "refused", unless an update has replaced it."""
        with self.lock:
            if self.ranges.find(held.start) is held:
                self.outcomes[held] = outcome
                self.hurry()

    def _log(self, server, line):
        if line and line != self.logged.get(server):
            logging.warning("%s: %s", server, line)
        self.logged[server] = line
