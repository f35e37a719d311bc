"""A key-value storage node that uses only Cadastre's gRPC API. It serves GET and PUT over HTTP.

    python3 node.py ID PORT KEYSPACE

It needs Linux, grpcio and protobuf, and the file cadastre.binpb in the working directory.
docs/build/other-languages.md has the commands, and explains the protocol.
"""

import contextlib
import json
import os
import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote_to_bytes

from cluster import Cluster, Rejected
from leases import LEAVE_S, Node, contains, now
from store import StaleEpoch, Store, Unavailable

RANGE, SHARED_DATA = 1, 2
VALUE_BYTES_MAX = 1 << 20
STATUSES = {"INVALID": 400, "TRANSIENT": 503, "UNCERTAIN": 503}


def admit(headers, key, epoch):
    """Returns the lease under which the request may run."""
    node_id = node.owner["node_id"]
    meant = headers.get("cadastre-cluster", cluster.id), headers.get("cadastre-node", node_id)
    if meant != (cluster.id, node_id):
        raise Rejected("WRONG_NODE", f"this is node {node_id} of cluster {cluster.id}")
    lease = next((one for one in node.leases() if contains(one.range.span, key)), None)
    if lease is None or node.is_stopped or headers["cadastre-keyspace"] != node.keyspace:
        raise Rejected("NOT_OWNER", "this node does not own the key")
    if epoch < lease.range.epoch:
        raise Rejected("STALE_EPOCH", f"stale epoch {epoch}, current is {lease.range.epoch}")
    if epoch > lease.range.epoch or lease.hand_over or not (lease.is_accepted and lease.deadline):
        raise Rejected("TRANSIENT", "the range is changing hands")
    if now() >= lease.deadline:
        raise Rejected("LOST_AUTHORITY", "the lease has ended")
    return lease


def serve(headers, value):
    epoch = headers.get("cadastre-epoch", "")
    if "cadastre-key" not in headers or not epoch.isdecimal():
        raise Rejected("INVALID", "send cadastre-keyspace, cadastre-key and cadastre-epoch")
    key = unquote_to_bytes(headers["cadastre-key"])
    with node.lock:
        lease = admit(headers, key, int(epoch))
        try:
            found = node.store.access(lease.record, key, value, headers["cadastre-operation"])
        except StaleEpoch as error:
            raise Rejected("STALE_EPOCH", str(error)) from None
        except Unavailable as error:
            raise Rejected("UNCERTAIN", str(error)) from None
        # No renewal can be applied under the lock, so this also shows that there was no gap.
        if now() >= lease.deadline:
            raise Rejected("UNCERTAIN", "the lease ended while the request was running")
        return found


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(None)

    def do_PUT(self):
        length = self.headers.get("content-length", "")
        if not length.isdecimal() or int(length) > VALUE_BYTES_MAX:
            return self.send_error(413, "send a content-length of at most 1 MiB")
        value = self.rfile.read(int(length))
        if len(value) == int(length):
            self.answer(value)

    def answer(self, value):
        try:
            found = serve(self.headers, value)
        except Rejected as error:
            body = json.dumps({"error": {"reason": error.reason, "message": str(error)}}).encode()
            self.send_response(STATUSES.get(error.reason, 409))
        else:
            body = found or b""
            self.send_response(404 if found is None else 200)
            self.send_header("cadastre-answered", "1")
            self.send_header("served-by", node.owner["node_id"])
        self.send_header("content-length", str(len(body)))
        with contextlib.suppress(ConnectionError):  # The client may have given this attempt up.
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass


if len(sys.argv) != 4:
    sys.exit("usage: python3 node.py ID PORT KEYSPACE")
node_id, port, keyspace = sys.argv[1:]
endpoints = os.environ.get("CADASTRE_ENDPOINTS") or "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
leaving = threading.Event()


def stop_on_signals():
    """The first signal starts the hand-over. The second ends the process, as does an early one."""
    signal.sigwait(STOP_SIGNALS)
    if "node" in globals():
        leaving.set()
        signal.sigwait(STOP_SIGNALS)
    os._exit(1)


threading.Thread(target=stop_on_signals, daemon=True).start()
ThreadingHTTPServer.request_queue_size = 128
server = ThreadingHTTPServer(("127.0.0.1", int(port)), Handler)
try:
    cluster = Cluster(endpoints.split(","), "cadastre.binpb")
    listed = cluster.call("Keyspaces", "ListKeyspaces", names=[keyspace], skip_counts=True)
    if [(one.kind, one.data_kind) for one in listed.keyspaces] != [(RANGE, SHARED_DATA)]:
        sys.exit(f"this node needs a keyspace {keyspace} with --kind range and --data shared")
    store = Store("values.sqlite", node_id)
    node = Node(cluster, store, node_id, f"127.0.0.1:{port}", keyspace)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"node {node_id} is up", flush=True)
    leaving.wait()
    signal.alarm(LEAVE_S + 5)  # Without the cluster, this ends the process, and its leases expire.
    node.leave()
except Rejected as error:
    sys.exit(f"storage node stopped: {error}")
