# A Python service that is sharded by user. It uses only the standard library. Its sidecar runs it,
# gives it a port, and sends it the requests of the users that this instance owns.
#
#   npx cadastre sidecar a --keyspace users --key-path /users/:key --listen 127.0.0.1:8021 \
#     --memory keep -- python3 python-service.py
#   curl -i http://127.0.0.1:8021/users/ada
import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote


class Users(BaseHTTPRequestHandler):
    def do_GET(self):
        # The sidecar adds these headers. A service that has no use for them needs no change.
        key, epoch = self.headers["cadastre-key"], self.headers["cadastre-epoch"]
        if key is None:
            return self.send_error(404, "Try /users/NAME")
        body = json.dumps({"user": unquote(key), "epoch": int(epoch)}).encode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer.request_queue_size = 128  # The default of 5 drops connections in a burst.
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Users).serve_forever()
