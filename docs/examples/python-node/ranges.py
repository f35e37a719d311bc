"""The node's ranges in the order of their positions, with their deadlines."""

import sys
import time
from bisect import bisect_left, bisect_right

import xxhash

END = b"\xff" * 9  # It stands for an empty end_key, and sorts after every position.


def now_ms():
    """This clock keeps counting while the machine is suspended, as a lease does."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


def position_of(key):
    """A position is the hash with its top bit flipped. b"abc" is at c4bc2cf5ad770999."""
    return (xxhash.xxh64_intdigest(key) ^ (1 << 63)).to_bytes(8, "big")


class Range:
    """An OwnedRange that can be the key of a dict."""

    def __init__(self, owned):
        self._owned, self.start, self.end = owned, owned.span.start_key, owned.span.end_key or END

    def __getattr__(self, name):
        return getattr(self._owned, name)


class Ranges:
    def __init__(self):
        self._all, self.leases = [], {}

    def __iter__(self):
        return iter(self._all)

    def find(self, position):
        at = bisect_right(self._all, position, key=lambda held: held.start) - 1
        return self._all[at] if at >= 0 and position < self._all[at].end else None

    def is_leased(self, held):
        return now_ms() < (self.leases.get(held.lease, 0) if held.lease else held.until_ms)

    def replace(self, update):
        """Returns the ranges that the update has dropped, and those that it has added."""
        if update.ranges and update.hash_function != "xxh64":
            sys.exit(f"keyspace {update.keyspace} uses {update.hash_function}; use one with xxh64")
        low = bisect_right(self._all, update.span.start_key, key=lambda held: held.end)
        high = bisect_left(self._all, update.span.end_key or END, key=lambda held: held.start)
        dropped, added = self._all[low:high], [Range(owned) for owned in update.ranges]
        self._all[low:high] = added
        return dropped, added
