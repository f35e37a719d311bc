"""Writes without a pause to the Redis of docs/examples/redis-node, on a disk of 200 MiB.

The log is looked at when a rewrite would just fit, but not beside the writes that go on.
"""

import os
import sys

from redis_log import RedisLog
from redis_process import RedisProcess

process = RedisProcess(f"{sys.argv[1]}.redis")
log = RedisLog(process)
value = os.urandom(1 << 20)
for key in range(170):
    if key in (50, 98):
        log.maintain()
    process.call("SET", key, value)
print(process.call("INFO", "persistence").decode())
