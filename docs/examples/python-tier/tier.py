"""A routing tier: `tier.py PORT KEYSPACE` sends requests for /tenants/KEY to the key's owner."""
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote_to_bytes

from routes import send, start


class Tier(BaseHTTPRequestHandler):
    def do_GET(self):
        parts, size = self.path.split("?")[0].split("/"), self.headers.get("content-length", "0")
        if len(parts) < 3 or parts[1] != "tenants" or not parts[2]:
            return self.send_error(404, "Try /tenants/KEY")
        if "transfer-encoding" in self.headers or not size.isdecimal() or int(size) > 1 << 20:
            return self.send_error(400, "Send a content-length of at most 1 MiB")
        body = self.rfile.read(int(size))
        if len(body) < int(size):
            return
        status, answer = send(unquote_to_bytes(parts[2]), self.command, self.path, body)
        self.send_response(status)
        self.send_header("content-length", len(answer))
        self.end_headers()
        self.wfile.write(answer)

    do_PUT = do_DELETE = do_GET


start(sys.argv[2])
ThreadingHTTPServer.request_queue_size = 128
with ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Tier) as port:
    print("listening", flush=True)
    port.serve_forever()
