"""Calls to the Cadastre servers, with retries."""

import secrets
import sys
import time

import grpc
from google.protobuf import descriptor_pb2, message_factory

ATTEMPT_S = 2
# A watch is opened again after this time, so a frozen server cannot hold it.
WATCH_S = 5
# A healthy watch has a frame every 2 s.
SILENT_S = 3
RETRY_S = 0.1
RETRIED = {"TRANSIENT", "OVERLOADED", "UNCERTAIN", "SESSION_LIVE", "WRONG_GROUP"}


class Rejected(Exception):
    def __init__(self, reason, message):
        super().__init__(f"{reason}: {message}")
        self.reason = reason


class Cluster:
    def __init__(self, endpoints, descriptors):
        with open(descriptors, "rb") as file:
            files = descriptor_pb2.FileDescriptorSet.FromString(file.read()).file
        self._messages = message_factory.GetMessages(files)
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 1000)]
        self._channels = [grpc.insecure_channel(address, options) for address in endpoints]
        self._preferred = 0
        self.id = None

    def call(self, service, method, **fields):
        """Repeats the same request at one server after another until it is answered."""
        request = self._messages[f"cadastre.v1.{method}Request"](**fields).SerializeToString()
        report_at = time.monotonic() + 10
        while True:
            at = self._preferred
            send = self._channels[at].unary_unary(f"/cadastre.v1.{service}/{method}")
            try:
                return self._decode(f"{method}Response", send(request, timeout=ATTEMPT_S))
            except grpc.RpcError as error:
                self._pause_or_raise(error)
                self._preferred = (at + 1) % len(self._channels)
                if time.monotonic() > report_at:
                    report_at = time.monotonic() + 10
                    print(f"{method} is waiting: {error.details()}", file=sys.stderr, flush=True)

    def change(self, method, **fields):
        """Makes a change to the root group under a new request id, so that it is applied once."""
        seen = self.call("Keyspaces", "ListKeyspaces", skip_counts=True).header.revision
        request_id = {"client_id": secrets.token_hex(16), "sequence": 1, "seen_revision": seen}
        return self.call("Ownership", method, request_id=request_id, **fields)

    def watch(self, **fields):
        """Yields lists of frames for ever. Each list is a whole snapshot or whole revisions."""
        request = self._messages["cadastre.v1.WatchRequest"](**fields)
        at = self._preferred
        while True:
            send = self._channels[at].unary_stream("/cadastre.v1.Directory/Watch")
            frames, silent_at = [], 0
            try:
                for encoded in send(request.SerializeToString(), timeout=WATCH_S):
                    frames.append(self._decode("WatchFrame", encoded))
                    silent_at = time.monotonic() + SILENT_S
                    if frames[-1].resume_token:
                        request.resume_token = frames[-1].resume_token
                        yield frames
                        frames = []
            except grpc.RpcError as error:
                self._pause_or_raise(error)
            if time.monotonic() > silent_at:
                at = (at + 1) % len(self._channels)

    def _decode(self, name, encoded):
        answer = self._messages[f"cadastre.v1.{name}"].FromString(encoded)
        self.id = self.id or answer.header.cluster_id
        if answer.header.cluster_id != self.id:
            raise Rejected("CLUSTER_MISMATCH", "the endpoints belong to different clusters")
        return answer

    def _pause_or_raise(self, error):
        """An error without a reason comes from the connection, and is retried too."""
        encoded = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
        info = self._messages["google.rpc.ErrorInfo"]()
        for detail in self._messages["google.rpc.Status"].FromString(encoded).details:
            if detail.type_url.endswith("/google.rpc.ErrorInfo"):
                info.ParseFromString(detail.value)
        if info.reason and info.reason not in RETRIED:
            raise Rejected(info.reason, error.details()) from None
        time.sleep(RETRY_S)
