"""What surrounds a node and its store: the HTTP interface, TLS, the servers, and signals."""

import contextlib
import json
import os
import signal
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote_to_bytes

import grpc
from heartbeat import pb
from ranges import position_of

VALUE_BYTES_MAX = 1 << 20
STATUSES = {"INVALID": 400, "TRANSIENT": 503, "UNCERTAIN": 503}
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM}
ENDPOINTS = os.environ.get("CADASTRE_ENDPOINTS") or "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"
CA, CERT, KEY = (os.environ.get(f"CADASTRE_TLS_{name}") for name in ("CA", "CERT", "KEY"))


class Rejected(Exception):
    """Its arguments are a reason of errors.proto and a message."""


@contextlib.contextmanager
def guard(node, position, epoch):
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


def serve(node, headers, value):
    node_id = node.identity.node_id
    [keyspace] = node.identity.keyspaces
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
    with guard(node, position, int(epoch)) as held:
        return node.store.access(held, position, key, value, headers["cadastre-operation"])


class QuietHandler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, timeout = "HTTP/1.1", True, 60

    def handle(self):
        with contextlib.suppress(OSError):  # The client has left, or has failed the TLS handshake.
            super().handle()

    def log_message(self, *_):
        pass


class Handler(QuietHandler):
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
            found = serve(self.server.node, self.headers, value)
        except Rejected as error:
            reason, message = error.args
            body = json.dumps({"error": {"reason": reason, "message": message}}).encode()
            self.send_response(STATUSES.get(reason, 409))
        else:
            body = found or b""
            self.send_response(404 if found is None else 200)
            self.send_header("cadastre-answered", "1")
            self.send_header("served-by", self.server.node.identity.node_id)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def tls_context(purpose):
    """Both sides of a connection show a certificate. Returns None if TLS is off."""
    if not (CA or CERT or KEY):
        return None
    if not (CA and CERT and KEY):
        sys.exit("set all of CADASTRE_TLS_CA, CADASTRE_TLS_CERT and CADASTRE_TLS_KEY, or none")
    tls = ssl.create_default_context(purpose, cafile=CA)
    tls.load_cert_chain(CERT, KEY)
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # The CA may be an intermediate.
    return tls


def dial(address):
    options = [
        ("grpc.enable_http_proxy", 0),
        ("grpc.use_local_subchannel_pool", 1),
        ("grpc.max_reconnect_backoff_ms", 2_000),
        # These end a connection that the network has dropped. A busy server still answers pings.
        ("grpc.keepalive_time_ms", 30_000),
        ("grpc.keepalive_timeout_ms", 5_000),
    ]
    if not CA:
        return grpc.insecure_channel(address, options)
    pems = (Path(file).read_bytes() for file in (CA, KEY, CERT))
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(*pems), options)


def stop_on_signals(node):
    """Rule 6: drains for up to 20 s, and stops for up to 5 s. Another signal skips a wait."""
    signal.sigwait(STOP_SIGNALS)
    if not node.token:  # No server has answered, so there is nothing to release.
        os._exit(0)
    for state, seconds in (pb.NODE_LEAVING, 20), (pb.NODE_STOPPED, 5):
        node.hurry(state)
        signal.sigtimedwait(STOP_SIGNALS, seconds)
    print("the node could not release its ranges, so their leases will expire", file=sys.stderr)
    os._exit(1)


def listen(port, handler, node):
    """Returns a server that has not been started, and its address."""
    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer(("127.0.0.1", port), handler)
    server.node = node
    address = f"127.0.0.1:{server.server_port}"
    if not (tls := tls_context(ssl.Purpose.CLIENT_AUTH)):
        return server, address
    server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    return server, f"https:{address}"


def run(node, port, *background):
    """Serves until the node has left. Each function of `background` runs in its own thread."""
    server, address = listen(port, Handler, node)
    node.identity.addresses.append(address)
    # Threads inherit this mask. One that was started earlier would let a signal end the process.
    signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    for work in lambda: stop_on_signals(node), server.serve_forever, *background:
        threading.Thread(target=work, daemon=True).start()
    print(f"node {node.identity.node_id} listens on {address}", flush=True)
    channels = {address: dial(address) for address in ENDPOINTS.split(",")}
    try:
        node.run(channels, dial)
    finally:
        for channel in channels.values():
            channel.close()
