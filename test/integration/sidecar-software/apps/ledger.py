"""A Flask service that keeps the entries of each tenant in a write-through cache over files.

It knows nothing of Cadastre. With a stale cache, or beside a second owner, it overwrites entries.
"""

import json
import os
from pathlib import Path

from flask import Flask, jsonify, request

app = Flask(__name__)
cache = {}


def entries_of(tenant):
    if tenant not in cache:
        file = Path(f"{tenant}.json")
        cache[tenant] = json.loads(file.read_text()) if file.exists() else []
    return cache[tenant]


@app.get("/tenants/<tenant>/entries")
def read(tenant):
    return jsonify(entries_of(tenant))


@app.post("/tenants/<tenant>/entries")
def append(tenant):
    entries = entries_of(tenant)
    entries.append(request.get_json())
    draft = Path(f"{tenant}.{os.getpid()}.draft")
    draft.write_text(json.dumps(entries))
    draft.replace(f"{tenant}.json")
    return jsonify(len(entries) - 1)
