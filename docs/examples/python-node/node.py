"""A key-value storage node that uses only Cadastre's Heartbeat. It serves GET and PUT over HTTP.

    python3 node.py ID PORT KEYSPACE

docs/build/other-languages.md says what it needs, and explains the protocol.
"""

import sys

from heartbeat import Node, pb
from serving import run
from store import Store

if len(sys.argv) != 4:
    sys.exit("usage: python3 node.py ID PORT KEYSPACE")
node_id, port, keyspace = sys.argv[1:]
identity = pb.NodeIdentity(node_id=node_id, keyspaces=[keyspace])
run(Node(identity, Store(f"{keyspace}.sqlite")), int(port))
