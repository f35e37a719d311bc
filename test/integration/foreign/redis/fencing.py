"""Replays late copies and drops against the stores of docs/examples/redis-node, on real Redis.

    python3 fencing.py SCENARIO

The example must be on PYTHONPATH. A scenario that fails raises an error.
"""

import contextlib
import random
import sys
import threading
from fnmatch import fnmatchcase
from types import SimpleNamespace

import agent  # It puts python-node on the path.
import redis
from copies import Receiver, Sender
from heartbeat import pb
from ranges import Range
from redis_process import RedisProcess
from redis_store import Cluster, RedisStore, Refused, Span, patterns_of, span_of
from serving import Rejected, listen

CLUSTER = Cluster("cluster", "lineage")
# The bound between the two spans is not a round number, so their patterns have many lengths.
BOUND = 0x7ABC_0000_1234_0001
LOW = {"end_key": BOUND.to_bytes(8, "big")}
HIGH = {"start_key": BOUND.to_bytes(8, "big")}


def owned(span, epoch=0, **more):
    return Range(pb.OwnedRange(span=span, epoch=epoch, **more))


def addresses(span):
    return span_of(owned(span))


def start(name):
    return RedisStore(RedisProcess(f"{name}.redis"), "fruit")


def take(store, span, epoch, must_hold_epoch=0):
    [outcome] = store.take(CLUSTER, [owned(span, epoch, must_hold_epoch=must_hold_epoch)])
    return outcome


def access(store, span, epoch, value=None, operation=None):
    """Each span has one key, which is right at the bound."""
    position = BOUND - 1 if span is LOW else BOUND
    return store.access(owned(span, epoch), position.to_bytes(8, "big"), b"key", value, operation)


def owner_with(name, value):
    store = start(name)
    for span in LOW, HIGH:
        assert take(store, span, 10) == "done"
        access(store, span, 10, value)
    return store


def send(source, span, login):
    names = [name for batch in source.scan(addresses(span)) for name in batch]
    source.migrate("127.0.0.1", login, names)


def copy(source, target, span, stamp):
    login = target.open(CLUSTER, addresses(span), stamp, 10)
    send(source, span, login)
    return login


@contextlib.contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"expected {kind.__name__}")


def replay(source, span, login):
    """Redis reports the failed login whether or not it has run the commands behind it."""
    with raises(redis.ResponseError):
        send(source, span, login)


def higher_stamp():
    deposed = owner_with("a", b"old")
    owner = owner_with("b", b"new")
    target = start("c")
    access(deposed, LOW, 10, b"old", "only the deposed owner has this receipt")
    login = copy(deposed, target, LOW, 11)
    copy(owner, target, LOW, 21)
    replay(deposed, LOW, login)
    assert access(target, LOW, 30) == b"new"
    assert sum(map(len, target.scan(addresses(LOW)))) == 1


def taken_epoch():
    deposed = owner_with("a", b"old")
    target = start("b")
    login = copy(deposed, target, LOW, 11)
    assert take(target, LOW, 12) == "done"
    access(target, LOW, 12, b"new")
    replay(deposed, LOW, login)
    assert access(target, LOW, 12) == b"new"
    with raises(Rejected, "STALE_EPOCH"):
        access(target, LOW, 10, b"old")


def cached_socket():
    source = owner_with("a", b"old")
    target = start("b")
    for stamp, late, other in (11, LOW, HIGH), (21, HIGH, LOW):
        login = copy(source, target, late, stamp)
        copy(source, target, other, stamp + 1)
        assert take(target, late, stamp + 2) == "done"
        access(target, late, stamp + 2, b"new")
        assert b"migrate_cached_sockets:1" in source.process.call("INFO", "stats")
        replay(source, late, login)
        assert access(target, late, stamp + 2) == b"new"


def late_open():
    target = owner_with("a", b"new")
    for stamp in 9, 10:
        with raises(Refused, "not above"):
            target.open(CLUSTER, addresses(LOW), stamp, 8)
    assert take(target, HIGH, 20) == "done"
    with raises(Refused, "not above"):
        target.open(CLUSTER, addresses({}), 15, 8)
    assert [access(target, span, 20) for span in (LOW, HIGH)] == [b"new", b"new"]


def late_complete():
    source = owner_with("a", b"old")
    target = start("b")
    copy(source, target, LOW, 11)
    login = copy(source, target, LOW, 21)
    with raises(Refused):
        target.complete(CLUSTER, addresses(LOW), 11, 10)
    assert take(target, LOW, 22, must_hold_epoch=10) == "refused"
    target.complete(CLUSTER, addresses(LOW), 21, 10)
    replay(source, LOW, login)
    assert take(target, LOW, 20) == "refused"
    assert take(target, LOW, 22, must_hold_epoch=11) == "refused"
    assert take(target, LOW, 22, must_hold_epoch=10) == "done"
    with raises(Refused):
        target.complete(CLUSTER, addresses(LOW), 21, 10)
    assert take(target, LOW, 23, must_hold_epoch=22) == "done"


def late_drop():
    source = owner_with("a", b"new")
    target = owner_with("b", b"old")
    login = copy(source, target, HIGH, 21)
    target.drop(CLUSTER, addresses({}), 15)
    assert [access(target, span, 30) for span in (LOW, HIGH)] == [None, b"new"]
    assert take(target, LOW, 16, must_hold_epoch=10) == "refused"
    send(source, HIGH, login)
    target.drop(CLUSTER, addresses(HIGH), 22)
    replay(source, HIGH, login)
    assert access(target, HIGH, 30) is None
    assert take(target, HIGH, 30) == "done"
    access(target, HIGH, 30, b"newest")
    target.drop(CLUSTER, addresses(HIGH), 22)
    assert access(target, HIGH, 30) == b"newest"


def receipts():
    source = owner_with("a", b"first")
    target = start("b")
    for value in b"green", b"red":
        access(source, LOW, 10, value, value.decode())
    copy(source, target, LOW, 11)
    assert take(target, LOW, 12) == "done"
    assert access(target, LOW, 12, b"green", "green") == b"red"


def strangers():
    target = owner_with("a", b"new")
    node = agent.RedisNode(pb.NodeIdentity(node_id="a", keyspaces=["fruit"]), target)
    node.cluster = CLUSTER
    receiver, address = listen(0, Receiver, node)
    threading.Thread(target=receiver.serve_forever, daemon=True).start()

    def open_as(cluster, node_id):
        held = owned(LOW, 10, copy={"stamp": 11, "node_id": node_id, "address": address})
        source = SimpleNamespace(store=target, cluster=cluster, identity=node.identity)
        Sender(source, held).call("/open")

    with raises(Refused, "this is not node b"):
        open_as(CLUSTER, "b")
    for cluster in CLUSTER._replace(id="other"), CLUSTER._replace(lineage="other"):
        with raises(Refused, "another cluster"):
            open_as(cluster, "a")
    unadmitted = CLUSTER._replace(lineage="")
    with raises(Refused, "has not admitted"):
        target.drop(unadmitted, addresses(LOW), 11)
    with raises(Refused, "has not admitted"):
        target.take(unadmitted, [owned(LOW, 1)])
    assert access(target, LOW, 10) == b"new"
    open_as(CLUSTER, "a")
    assert access(target, LOW, 12) is None


def exact_patterns():
    draw = random.Random(1)
    for _ in range(200):
        floor = draw.choice([0, 15, 16, 1 << 50]) << 64
        bounds = {0, 1 << 64, draw.getrandbits(64), draw.getrandbits(8) << 56}
        span = Span(*(floor + bound for bound in sorted(draw.sample(sorted(bounds), 2))))
        patterns = list(patterns_of(span))
        assert sum(16 ** (33 - len(pattern)) for pattern in patterns) == span.end - span.start
        for address in span.start - 1, span.start, span.end - 1, span.end:
            matches = [one for one in patterns if fnmatchcase(f"{address:032x}:value:key", one)]
            assert len(matches) == (span.start <= address < span.end)


globals()[sys.argv[1]]()
print("passed")
