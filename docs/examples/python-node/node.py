"""A key-value storage node that uses only Cadastre's Heartbeat. It serves GET and PUT over HTTP.

    python3 node.py ID PORT KEYSPACE

docs/build/other-languages.md says what it needs, and explains the protocol.
"""

import contextlib
import json
import os
import signal
import sqlite3
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote_to_bytes

import grpc
from heartbeat import Node, pb
from ranges import position_of
from store import StaleEpoch, Store

VALUE_BYTES_MAX = 1 << 20
STATUSES = {"INVALID": 400, "TRANSIENT": 503, "UNCERTAIN": 503}
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM}


class Rejected(Exception):
    """Its arguments are a reason of errors.proto and a message."""


@contextlib.contextmanager
def guard(position, epoch):
    """Rule 4: checks a request before and after its work."""
    with node.lock:
        held = node.ranges.find(position)
        if held is None or node.state == pb.NODE_STOPPED:
            raise Rejected("NOT_OWNER", "this node does not own the key")
        if epoch < held.epoch:
            raise Rejected("STALE_EPOCH", f"the range has epoch {held.epoch}")
        if epoch > held.epoch or held.order != pb.ORDER_SERVE:
            raise Rejected("TRANSIENT", "the range is changing hands")
        if not node.ranges.is_leased(held):
            raise Rejected("LOST_AUTHORITY", "the lease has ended")
        node.running.append(position)
    try:
        yield held
    finally:
        with node.lock:
            node.running.remove(position)
            held = node.ranges.find(position)
            is_held = held and held.epoch == epoch and node.ranges.is_leased(held)
            if held in node.outcomes or node.state == pb.NODE_STOPPED:
                node.hurry()
    if not is_held:
        raise Rejected("UNCERTAIN", "the lease ended while the request was running")


def serve(headers, value):
    epoch = headers.get("cadastre-epoch", "")
    if "cadastre-key" not in headers or not epoch.isdecimal() or len(epoch) > 20:
        raise Rejected("INVALID", "send cadastre-keyspace, cadastre-key and cadastre-epoch")
    if headers.get("cadastre-node", node_id) != node_id:
        raise Rejected("WRONG_NODE", f"this is node {node_id}")
    if headers.get("cadastre-cluster", node.cluster_id) != node.cluster_id:
        raise Rejected("WRONG_NODE", "this node has not joined that cluster")
    if headers["cadastre-keyspace"] != keyspace:
        raise Rejected("NOT_OWNER", f"this node serves keyspace {keyspace}")
    key = unquote_to_bytes(headers["cadastre-key"])
    position = position_of(key)
    try:
        with guard(position, int(epoch)) as held:
            return node.store.access(held, position, key, value, headers["cadastre-operation"])
    except StaleEpoch as error:
        raise Rejected("STALE_EPOCH", str(error)) from None
    except sqlite3.Error as error:
        raise Rejected("UNCERTAIN", f"the store has failed: {error}") from None


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, timeout = "HTTP/1.1", True, 60

    def handle(self):
        with contextlib.suppress(OSError):  # The client has left, or has failed the TLS handshake.
            super().handle()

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
            reason, message = error.args
            body = json.dumps({"error": {"reason": reason, "message": message}}).encode()
            self.send_response(STATUSES.get(reason, 409))
        else:
            body = found or b""
            self.send_response(404 if found is None else 200)
            self.send_header("cadastre-answered", "1")
            self.send_header("served-by", node_id)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def dial(address):
    options = [
        ("grpc.enable_http_proxy", 0),
        ("grpc.use_local_subchannel_pool", 1),
        ("grpc.max_reconnect_backoff_ms", 2_000),
        # These end a connection that the network has dropped. A busy server still answers pings.
        ("grpc.keepalive_time_ms", 30_000),
        ("grpc.keepalive_timeout_ms", 5_000),
    ]
    if not ca:
        return grpc.insecure_channel(address, options)
    pems = (Path(file).read_bytes() for file in (ca, cert_key, cert))
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(*pems), options)


def stop_on_signals():
    """Rule 6: drains for up to 20 s, and stops for up to 5 s. Another signal skips a wait."""
    signal.sigwait(STOP_SIGNALS)
    if not node.token:  # No server has answered, so there is nothing to release.
        os._exit(0)
    for state, seconds in (pb.NODE_LEAVING, 20), (pb.NODE_STOPPED, 5):
        node.hurry(state)
        signal.sigtimedwait(STOP_SIGNALS, seconds)
    print("the node could not release its ranges, so their leases will expire", file=sys.stderr)
    os._exit(1)


if len(sys.argv) != 4:
    sys.exit("usage: python3 node.py ID PORT KEYSPACE")
node_id, port, keyspace = sys.argv[1:]
endpoints = os.environ.get("CADASTRE_ENDPOINTS") or "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"
ca, cert, cert_key = (os.environ.get(f"CADASTRE_TLS_{name}") for name in ("CA", "CERT", "KEY"))
ThreadingHTTPServer.request_queue_size = 128
server, address = ThreadingHTTPServer(("127.0.0.1", int(port)), Handler), f"127.0.0.1:{port}"
if ca or cert or cert_key:
    if not (ca and cert and cert_key):
        sys.exit("set all of CADASTRE_TLS_CA, CADASTRE_TLS_CERT and CADASTRE_TLS_KEY, or none")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca)
    tls.load_cert_chain(cert, cert_key)
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # The CA may be an intermediate.
    server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    address = f"https:{address}"
identity = pb.NodeIdentity(node_id=node_id, addresses=[address], keyspaces=[keyspace])
node = Node(identity, Store(f"{keyspace}.sqlite"))
signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
for work in stop_on_signals, server.serve_forever:
    threading.Thread(target=work, daemon=True).start()
print(f"node {node_id} listens on {address}", flush=True)
channels = {address: dial(address) for address in endpoints.split(",")}
try:
    node.run(channels, dial)
finally:
    for channel in channels.values():
        channel.close()
