"""The two ends of a copy. The agents agree on it over HTTP, and the data goes from Redis to Redis.

With TLS, only the agents' calls are encrypted. MIGRATE sends the data and the copy's password in
the clear, so between machines you also need a private network, or Redis's own TLS.
"""

import contextlib
import http.client
import json
import logging
import ssl
import threading

import redis
from heartbeat import pb
from redis_store import ADDRESS_END, Cluster, Refused, Span, span_of
from serving import QuietHandler, tls_context

# Redis serves no request during a MIGRATE, so the batches are small.
BATCH_KEYS = 100
BATCH_BYTES = 256 << 10
POLL_SECONDS = 0.02


class Receiver(QuietHandler):
    """Answers POST /open and POST /complete at the node's copy_address."""

    def do_POST(self):
        try:
            length = min(int(self.headers["content-length"]), 4096)
            answer = self.receive(**json.loads(self.rfile.read(max(length, 0))))
            self.send_response(200)
        except (Refused, redis.ResponseError, TypeError, ValueError) as error:
            answer = str(error)
            self.send_response(409)
        body = json.dumps(answer).encode()
        self.send_header("content-length", str(len(body)))
        self.send_header("connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def receive(self, node_id, keyspace, cluster, span, stamp, epoch, sender_id=""):
        node = self.server.node
        cluster = Cluster(*cluster)
        span = Span(*map(int, span))
        # A copy erases its span, so a client's certificate must not be enough to open one.
        if isinstance(self.connection, ssl.SSLSocket):
            names = self.connection.getpeercert().get("subjectAltName", ())
            if not any(name.startswith("cadastre://node/") for _, name in names):
                raise Refused("only a node may send a copy")
        if node_id != node.identity.node_id or keyspace not in node.identity.keyspaces:
            raise Refused(f"this is not node {node_id} of keyspace {keyspace}")
        if not cluster.id or cluster != node.cluster:
            raise Refused("the receiver is in another cluster, or has another lineage")
        if not 0 <= span.start < span.end <= ADDRESS_END or not 0 <= epoch < stamp < 1 << 64:
            raise Refused("the span, the epoch or the stamp is invalid")
        if self.path == "/open":
            return node.store.open(cluster, span, int(stamp), int(epoch), sender_id)
        if self.path == "/complete":
            return node.store.complete(cluster, span, int(stamp), int(epoch))
        raise Refused("use /open or /complete")


class Sender:
    """Rules 7 and 8: sends one range under one stamp, in its own thread."""

    def __init__(self, node, held):
        self.node = node
        self.store = node.store
        self.cluster = node.cluster
        self.held = held  # The node replaces this when an update continues the copy.
        self.span = span_of(held)
        self.changed = {}  # Maps each written key to its size, until it is sent. See `access`.
        self.copied_bytes = 0
        self.status = pb.CopyStatus()  # The node's lock guards this and the next.
        self.is_caught_up = False
        self.stopped = threading.Event()

    def run(self):
        try:
            self.store.add_partner(self.held.copy.node_id)
            self.login = self.call("/open")
            with self.store.lock:  # The scan may miss a write, so the watch begins before it.
                self.store.watchers[self] = self.span
            self.send_all()
            while not self.stopped.is_set():
                self.keep_up()
        except (Refused, redis.ResponseError, OSError, http.client.HTTPException) as error:
            # A MIGRATE that timed out could still overwrite what a second try has sent. Only a new
            # stamp, with its new login, makes another try safe.
            why = f"{type(error).__name__}: {error}"
            logging.warning("gave up the copy to %s: %s", self.held.copy.node_id, why)
            with self.node.lock:
                self.status.error = why[:256]
                self.node.hurry()
        finally:
            with self.store.lock:
                self.store.watchers.pop(self, None)

    def send_all(self):
        sizes = {name: size for batch in self.store.scan(self.span) for name, size in batch.items()}
        with self.node.lock:
            self.status.total_bytes = sum(sizes.values())
        while sizes and not self.stopped.is_set():
            if self.store.must_yield(self.held.copy):
                with self.node.lock:  # A count that stood still would abort the move.
                    self.status.ClearField("copied_bytes")
                self.stopped.wait(POLL_SECONDS)
                continue
            rate = self.held.copy.max_bytes_per_second
            sent = self.send_batch(sizes, min(rate / 10 or BATCH_BYTES, BATCH_BYTES))
            self.stopped.wait(sent / rate if rate else 0.001)

    def keep_up(self):
        """Sends some changes. If the range is released and none is left, it completes the copy."""
        with self.node.lock:
            held = self.held
            is_busy = any(held.start <= position < held.end for position in self.node.running)
            is_due = held.order == pb.ORDER_RELEASE and held not in self.node.outcomes
        self.send_batch(self.changed, BATCH_BYTES)
        with self.store.lock:
            backlog = sum(self.changed.values())
        with self.node.lock:
            self.status.backlog_bytes = backlog
            if backlog <= BATCH_BYTES and not self.is_caught_up:
                self.is_caught_up = True
                self.node.hurry()
        # The requests had ended before the backlog was read, so an empty backlog is final.
        if is_due and not is_busy and not backlog:
            self.store.expect_owned(self.span, held.epoch)
            self.call("/complete")
            self.node.finish(held, "done")
        self.stopped.wait(0.001 if backlog else POLL_SECONDS)

    def send_batch(self, sizes, bytes_max):
        """Takes some keys out of `sizes`, sends them, and returns their size."""
        names = []
        sent = 0
        with self.store.lock:
            while sizes and len(names) < BATCH_KEYS and sent < bytes_max:
                name, size = sizes.popitem()
                names.append(name)
                sent += size
            # A later copy of the span may have logged in on the connection that MIGRATE reuses.
            if names and self.stopped.is_set():
                raise Refused("the move has been called off")
            if names:
                self.store.migrate(self.receiver()[0], self.login, names)
        with self.node.lock:
            self.copied_bytes += sent
            self.status.copied_bytes = self.copied_bytes
        return sent

    def receiver(self):
        host, port = self.held.copy.address.removeprefix("https:").rsplit(":", 1)
        return host, int(port)

    def call(self, path):
        copy = self.held.copy
        body = {
            "node_id": copy.node_id,
            "sender_id": self.node.identity.node_id,
            "keyspace": self.store.state.keyspace,
            "cluster": self.cluster,
            "span": self.span,
            "stamp": copy.stamp,
            "epoch": self.held.epoch,
        }
        if tls := tls_context(ssl.Purpose.SERVER_AUTH):
            connection = http.client.HTTPSConnection(*self.receiver(), timeout=30, context=tls)
        else:
            connection = http.client.HTTPConnection(*self.receiver(), timeout=30)
        with contextlib.closing(connection):
            connection.request("POST", path, json.dumps(body))
            response = connection.getresponse()
            answer = response.read()
        if response.status != 200:
            raise Refused(answer.decode(errors="replace"))
        return json.loads(answer)
