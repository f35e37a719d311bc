# A Python service that counts each user's visits, and forgets a user after an hour without one.
# It uses only the standard library and has no disk: its sidecars keep the data, on three nodes.
#
#   npx cadastre sidecar a --keyspace guests --key-path /guests/:key --listen 127.0.0.1:8041 \
#     --state --data-dir .cadastre/guests-a -- python3 python-state.py
#   curl -X POST http://127.0.0.1:8041/guests/ada   # once a second sidecar is running
import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

FORGET_AFTER_S = float(os.environ.get("FORGET_AFTER_S", 3600))


class Visits(BaseHTTPRequestHandler):
    def state(self, method, path, value=None):
        body = None if value is None else str(value).encode()
        try:
            with urlopen(Request(self.headers["cadastre-state"] + path, body, method=method)) as r:
                return r.read()
        except HTTPError as error:
            if error.code != 404:  # Only a row that does not exist has this status.
                raise

    def answer(self, count):
        body = f"{count}\n".encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if "cadastre-state" not in self.headers:
            return self.send_error(404, "Try /guests/NAME")
        self.answer(int(self.state("GET", "/rows/count") or 0))

    def do_POST(self):
        if "cadastre-state" not in self.headers:
            return self.send_error(404, "Try /guests/NAME")
        if self.headers["cadastre-event"] == "alarm":
            self.state("DELETE", "/rows/count")
            return self.answer(0)
        count = int(self.state("GET", "/rows/count") or 0) + 1
        self.state("PUT", "/rows/count", count)
        self.state("PUT", "/alarm", (time.time() + FORGET_AFTER_S) * 1000)
        self.answer(count)  # The row, the alarm and this response are committed together.


ThreadingHTTPServer.request_queue_size = 128  # The default of 5 drops connections in a burst.
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Visits).serve_forever()
