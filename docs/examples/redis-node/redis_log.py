"""The disk space of Redis's append-only log.

Even a deletion makes the log longer. Only a rewrite frees space, and it needs room for a second
copy of the data. Redis itself would begin a rewrite that fills the disk, and then exit at its next
write. It would also begin none after a deletion. So the agent decides when to rewrite.
"""

import logging
import math
import re
import shutil

import redis

# As in Redis's own rule, a log that has only grown is not rewritten below this size.
GROWN_BYTES_MIN = 64 << 20
MAINTAIN_SECONDS = 5


class RedisLog:
    def __init__(self, process):
        self.process = process
        self._log_bytes = math.inf
        self.data_bytes = 0  # A rewritten log would be no larger than this.
        self.room_bytes = math.inf  # This much more data would still leave room for a rewrite.

    def maintain(self):
        """Measures the data and the room, and begins a rewrite if one is due and fits."""
        text = self.process.call("INFO", "memory", "persistence").decode()
        info = {name: int(value) for name, value in re.findall(r"(\w+):(\d+)\r", text)}
        free = shutil.disk_usage(self.process.folder).free
        log_bytes = info["aof_current_size"]
        growth = max(0, log_bytes - self._log_bytes)
        self._log_bytes = log_bytes
        self.data_bytes = min(info["used_memory"], log_bytes)
        if info["aof_rewrite_in_progress"]:  # Its file is using the space that was kept for it.
            self.room_bytes = min(self.room_bytes, free // 2)
            return
        # New data takes its size twice: once in the log, and once more in the next rewrite.
        self.room_bytes = max(0, free - self.data_bytes) // 2
        is_wasteful = log_bytes - self.data_bytes > min(self.data_bytes, self.room_bytes)
        # A rewrite also compresses the values, which their size in memory does not show.
        has_doubled = log_bytes > max(2 * info["aof_base_size"], GROWN_BYTES_MIN)
        # Writes go on during a rewrite, which takes about as long as the last one.
        periods = 1 + info.get("aof_last_rewrite_time_sec", 0) / MAINTAIN_SECONDS
        if self.room_bytes > growth * periods and (is_wasteful or has_doubled):
            try:
                self.process.call("BGREWRITEAOF")
            except redis.ResponseError as error:
                logging.warning("cannot rewrite the log: %s", error)
