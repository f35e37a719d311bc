# A Python service that is sharded by user. It uses only the standard library, and a sidecar in
# front of it sends it the requests of the users that this instance owns.
#
#   python3 python-service.py 8021
#   curl http://127.0.0.1:8021/users/ada
import json
import signal
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

port = int(sys.argv[1]) if len(sys.argv) > 1 else 8021
name = f"python-{port}"


class Users(BaseHTTPRequestHandler):
    def do_GET(self):
        # The sidecar adds these headers. A service that has no use for them needs no change.
        key, epoch = self.headers["cadastre-key"], self.headers["cadastre-epoch"]
        if key is None:
            return self.send_error(404, "Try /users/NAME")
        body = json.dumps({"user": unquote(key), "servedBy": name, "epoch": int(epoch)}).encode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer.request_queue_size = 128  # The default of 5 drops connections in a burst.
service = ThreadingHTTPServer(("127.0.0.1", 0), Users)
threading.Thread(target=service.serve_forever, daemon=True).start()

# The rest starts the sidecar, which Kubernetes or systemd would do in production. It runs the
# program behind `npx cadastre` directly, so that signals reach it.
FIND = "path.join(require.resolve('cadastre/package.json'), '../src/cli/cadastre.cjs')"
cadastre = ["node", subprocess.check_output(["node", "-p", FIND], text=True).strip()]
create = "keyspace create users --kind hash --data none --placement auto --if-not-exists"
if subprocess.call(cadastre + create.split()) != 0:
    sys.exit(1)
run = f"""sidecar {name} --keyspace users --key-path /users/:key
          --listen 127.0.0.1:{port} --upstream 127.0.0.1:{service.server_port}"""
sidecar = subprocess.Popen(cadastre + run.split())

# The service must keep answering until the sidecar has handed its users over and exited.
signal.signal(signal.SIGINT, signal.SIG_IGN)  # The terminal sends Ctrl-C to the sidecar too.
signal.signal(signal.SIGTERM, lambda *_: sidecar.terminate())
sys.exit(sidecar.wait())
