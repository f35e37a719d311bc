"""A stock redis-server that lives and dies with its agent."""

import ctypes
import fcntl
import logging
import math
import os
import secrets
import signal
import socket
import subprocess
import time
from pathlib import Path

import redis

PR_SET_PDEATHSIG = 1
# A Redis that answers nothing for this long counts as dead.
HUNG_SECONDS = 30
# Without requirepass, Redis would run a sender's commands as the default user after a failed login.
# The agent begins the rewrites of the log: see redis_log.py.
CONFIG = """
bind 127.0.0.1
port {port}
requirepass {password}
appendonly yes
appendfsync always
auto-aof-rewrite-percentage 0
save ""
loglevel warning
logfile redis.log
"""


def die_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class RedisProcess:
    """Create it in the main thread, because Linux kills Redis when the creating thread ends."""

    def __init__(self, folder):
        self.folder = folder
        self.busy_since = math.inf  # This is when the running command began.
        os.makedirs(folder, mode=0o700, exist_ok=True)
        lock = os.open(folder, os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            logging.warning("waiting for the process that uses %s to end", folder)
            fcntl.flock(lock, fcntl.LOCK_EX)
        for unfinished in Path(folder).glob("temp-rewriteaof-*.aof"):
            unfinished.unlink()  # A Redis that is killed during a rewrite leaves this file behind.
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port = probe.getsockname()[1]
        password = secrets.token_hex()
        self._child = subprocess.Popen(
            ["redis-server", "-"],
            cwd=folder,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            pass_fds=[lock],  # The folder stays locked until Redis has ended too.
            start_new_session=True,  # Ctrl-C must not stop Redis while the agent drains.
            preexec_fn=die_with_parent,
        )
        with self._child.stdin as config:
            config.write(CONFIG.format(port=self.port, password=password).encode())
        # A bare connection never repeats a command, which the client class of redis-py may do.
        self._connection = redis.Connection(
            host="127.0.0.1", port=self.port, password=password, socket_timeout=HUNG_SECONDS
        )
        while not self._has_loaded():
            time.sleep(0.02)

    def _has_loaded(self):
        if self._child.poll() is not None:
            self._exit("Redis could not start")
        try:
            self._connection.send_command("DBSIZE")
            self._connection.read_response()
        except (redis.ConnectionError, redis.TimeoutError):
            return False
        return True

    def call(self, *command):
        """Runs one command at a time. If Redis rejects it, this raises redis.ResponseError."""
        self.busy_since = time.monotonic()
        try:
            self._connection.send_command(*command)
            return self._connection.read_response()
        except (redis.ConnectionError, redis.TimeoutError) as error:
            # The command may have run, so the agent no longer knows what Redis has stored.
            self._exit(f"the connection to Redis has failed: {error}")
        finally:
            self.busy_since = math.inf

    def watch(self):
        """Cadastre cannot see that a store has failed behind a living node, so the node exits."""
        self._exit(f"Redis has exited with status {self._child.wait()}")

    def _exit(self, why):
        logging.error("%s; see %s/redis.log", why, self.folder)
        os._exit(1)
