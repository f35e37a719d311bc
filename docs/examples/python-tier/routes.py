"""A route cache for one hash keyspace. After `start`, `send` brings a request to its key's owner.

docs/build/routing-tier.md has the commands, and explains the rules.
"""
import base64, bisect, hashlib, hmac, itertools, json, os, queue, random, re, sys, threading, time, uuid
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from urllib.parse import quote

import grpc, xxhash
from cadastre.v1.directory_pb2 import (
    GetCallerSecretResponse, LookupRequest, LookupResponse, WatchFrame, WatchRequest)

LOCAL = "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"
ENDPOINTS = (os.environ.get("CADASTRE_ENDPOINTS") or LOCAL).split(",")
CREDENTIALS = os.environ.get("CADASTRE_CREDENTIALS")  # A file of `cadastre certs`, for TLS.
OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.use_local_subchannel_pool", 1),  # Otherwise a new channel reuses a dead connection.
]
STALE = {"NOT_OWNER", "STALE_EPOCH", "WRONG_NODE", "LOST_AUTHORITY", "UNTRUSTED"}
BUSY = {"TRANSIENT", "OVERLOADED", "UNCERTAIN"}
LOOKUPS = threading.Semaphore(4)  # A hot range that moves must not flood the servers.
ranges, addresses, cluster_id = [], {}, ""  # Only the watch writes these.
secret = ""  # The keyspace's caller secret.


def dial(endpoint):
    if not CREDENTIALS:
        return grpc.insecure_channel(endpoint, OPTIONS)
    pem = Path(CREDENTIALS).read_bytes()
    return grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(pem, pem, pem), OPTIONS)


channels = {endpoint: dial(endpoint) for endpoint in ENDPOINTS}


def position_of(key):
    return (xxhash.xxh64_intdigest(key) ^ (1 << 63)).to_bytes(8, "big")  # The top bit is flipped.


def apply(frames):
    global ranges, cluster_id
    by_id = {one.range_id: one for one in ranges}
    for frame in frames:
        if frame.snapshot.first:
            by_id.clear()
        changes = [change for one in frame.changes.revisions for change in one.changes]
        by_id.update((one.descriptor.range_id, one.descriptor) for one in frame.snapshot.ranges)
        for change in changes:
            by_id.pop(change.before.descriptor.range_id, None)
            if change.HasField("after"):
                by_id[change.after.descriptor.range_id] = change.after.descriptor
        for one in frame.addresses:
            addresses[one.owner.node_id, one.owner.incarnation] = one.addresses
    cluster_id = frames[-1].header.cluster_id
    ranges = sorted(by_id.values(), key=lambda one: one.span.start_key)


def read(stream, inbox):
    with suppress(grpc.RpcError):
        for message in stream:
            inbox.put(WatchFrame.FromString(message))
    inbox.put(None)


def watch(keyspace):
    request = WatchRequest(keyspace=keyspace, with_addresses=True, several_shards=True)
    for endpoint in itertools.cycle(ENDPOINTS):
        server, inbox, frames = dial(endpoint), queue.SimpleQueue(), []
        stream = server.unary_stream("/cadastre.v1.Directory/Watch")(request.SerializeToString())
        threading.Thread(target=read, args=[stream, inbox], daemon=True).start()
        with suppress(queue.Empty):
            while frame := inbox.get(timeout=10):  # A live server sends every 2 s.
                frames.append(frame)
                if frame.resume_token:  # Frames without a token are only part of a change.
                    apply(frames)
                    request.resume_token, frames = frame.resume_token, []
        stream.cancel()
        server.close()
        print("watch ended:", stream.details(), flush=True)
        if stream.code().name not in ("UNAVAILABLE", "CANCELLED", "RESOURCE_EXHAUSTED"):
            request.ClearField("resume_token")  # As after a restore: we need a new snapshot.
        time.sleep(random.uniform(0.1, 0.5))


def ask(method, request):
    endpoint = random.choice(ENDPOINTS)
    try:
        return channels[endpoint].unary_unary(f"/cadastre.v1.Directory/{method}")(request, timeout=1)
    except grpc.RpcError as error:
        if error.code().name == "DEADLINE_EXCEEDED":  # The network may have dropped the connection.
            channels[endpoint] = dial(endpoint)
        raise


def lookup(**fields):
    return LookupResponse.FromString(ask("Lookup", LookupRequest(**fields).SerializeToString()))


def fetch_secret(keyspace):
    global secret
    answer = GetCallerSecretResponse.FromString(ask("GetCallerSecret", b""))
    if answer.secret:
        secret = hmac.new(answer.secret.encode(), keyspace.encode(), "sha256").hexdigest()
    else:  # Our credentials are limited to some keyspaces.
        secret = next(one.secret for one in answer.keyspaces if one.keyspace == keyspace)


def proof_of(key, operation):
    escaped = re.sub("%..", lambda escape: escape[0].lower(), quote(key, safe=""))
    digest = hashlib.sha256(f"{secret} {escaped} {operation} library".encode()).digest()
    return base64.urlsafe_b64encode(digest)[:22].decode()


def start(keyspace):
    threading.Thread(target=watch, args=[keyspace], daemon=True).start()
    while not ranges:
        time.sleep(0.05)
    while True:
        try:
            fetch_secret(keyspace)
            found = lookup(keyspace=keyspace, key=b"abc", hash_key=True)
            if found.position.hex() == "c4bc2cf5ad770999":
                return
            break
        except grpc.RpcError as error:
            if error.code().name == "INVALID_ARGUMENT":  # The callers supply the hashes.
                break
            time.sleep(0.5)
    sys.exit(f"keyspace {keyspace} does not hash its keys with xxh64; adapt position_of and start")


def route(position, refused_epoch):
    """Returns the cached range and its owner's addresses, unless a node has refused that route."""
    known = ranges
    cached = known[bisect.bisect(known, position, key=lambda one: one.span.start_key) - 1]
    if cached.epoch <= refused_epoch and LOOKUPS.acquire(blocking=False):
        print("lookup:", position.hex(), flush=True)
        with ExitStack() as afterwards, suppress(grpc.RpcError):
            afterwards.callback(LOOKUPS.release)
            found = lookup(keyspace=cached.keyspace, key=position, is_position=True).route
            return found.descriptor, found.addresses
    return cached, addresses.get((cached.owner.node_id, cached.owner.incarnation))


def send(key, method, url, body):
    operation, deadline, refused_epoch, pause = uuid.uuid4(), time.monotonic() + 20, -1, 0.02
    started, may_have_run = time.monotonic(), False
    while time.monotonic() < deadline:
        to, at = route(position_of(key), refused_epoch)
        claim = dict(cluster=cluster_id, keyspace=to.keyspace, key=quote(key, safe=""),
                     node=to.owner.node_id, epoch=to.epoch, operation=operation,
                     proof=proof_of(key, operation))
        if may_have_run:  # The age marks a repeat, which the owner runs only if that is harmless.
            claim["age"] = 1 + int(1000 * (time.monotonic() - started))
        headers = {f"cadastre-{name}": str(value) for name, value in claim.items()}
        if at:  # Without an owner, or without its answer, we wait for the watch to name another.
            with suppress(OSError, HTTPException, ValueError, LookupError, TypeError):
                with closing(HTTPConnection(at[0], timeout=5)) as node:
                    node.connect()
                    was_unknown, may_have_run = may_have_run, True
                    node.request(method, url, body, headers)
                    response = node.getresponse()
                    answer = response.read()
                is_final = "cadastre-answered" in response.headers
                error = {"reason": None} if is_final else json.loads(answer)["error"]
                reason = error["reason"]
                may_have_run = was_unknown or reason == "UNCERTAIN"
                if reason in STALE:
                    refused_epoch = to.epoch
                elif reason == "DENIED" and error["metadata"].get("cause") == "noProof":
                    refused_epoch = to.epoch  # After a restore, the secret and the route are old.
                    with LOOKUPS, suppress(grpc.RpcError):
                        fetch_secret(to.keyspace)
                elif reason not in BUSY:
                    return response.status, answer
        time.sleep(random.uniform(pause / 2, pause))
        pause = min(2 * pause, 1)
    return 504, b"no owner answered in time; a write may have been applied\n"
