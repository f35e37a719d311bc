"""The agent of docs/examples/redis-node, which a test can hold at each step of a move.

It waits at a step while the folder HOLDS has a file with the step's name. It also prints how to
reach its Redis and its receiver of copies. The example must be on PYTHONPATH.
"""

import os
import time
from pathlib import Path

import agent
import copies
from redis_process import RedisProcess
from redis_store import NOTHING, RedisStore, clip

# The first pass then takes several batches.
copies.BATCH_KEYS = 20
# The list of stored spans then takes several pages.
agent.PAGE_SPANS = 1


def is_held(step):
    hold = Path(os.environ["HOLDS"], step)
    if not hold.exists():
        return False
    hold.with_suffix(".reached").touch()
    return True


def wait_at(step):
    while is_held(step):
        time.sleep(0.01)


class HeldSender(copies.Sender):
    @property
    def is_caught_up(self):
        return self._is_caught_up and not is_held("catchUp")

    @is_caught_up.setter
    def is_caught_up(self, value):
        self._is_caught_up = value

    def call(self, path):
        if path == "/open":
            wait_at("prepare")
        answer = super().call(path)
        if path == "/complete":
            wait_at("handOver")
        return answer

    def send_batch(self, sizes, bytes_max):
        sent = super().send_batch(sizes, bytes_max)
        if sizes and sizes is not self.changed:
            wait_at("copy")
        return sent


class HeldStore(RedisStore):
    def access(self, *request):
        wait_at("request")
        return super().access(*request)

    def take(self, cluster, ranges):
        wait_at("cutover")
        return super().take(cluster, ranges)

    def _erase(self, span, stamp):
        # The drop has stored its stamp by now. An incoming copy erases too, and does not wait.
        if clip(self.state.marks, *span)[0].holds == NOTHING:
            wait_at("cleanup")
        super()._erase(span, stamp)


class TellingProcess(RedisProcess):
    def __init__(self, folder):
        super().__init__(folder)
        print("redis:", self._child.pid, self.port, self._connection.password, flush=True)


class TellingNode(agent.RedisNode):
    def run(self, channels, dial):
        print("copies:", self.identity.copy_address, flush=True)
        super().run(channels, dial)


agent.RedisNode = TellingNode
agent.Sender = HeldSender
agent.RedisStore = HeldStore
agent.RedisProcess = TellingProcess
agent.main()
