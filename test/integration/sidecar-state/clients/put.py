# Usage: put.py urllib|requests exact|usual|joined URL NAME. Writes a row, and ignores a failure.
import sys
from urllib.error import HTTPError
from urllib.parse import quote, urljoin
from urllib.request import Request, urlopen

import requests

client, encoding, url, name = sys.argv[1:]
row = url + "/rows/" + (quote(name, safe="") if encoding == "exact" else quote(name))
if encoding == "joined":
    row = urljoin(url + "/", "rows/" + quote(name))
if client == "requests":
    requests.put(row, b"value")
else:
    try:
        urlopen(Request(row, b"value", method="PUT"))
    except HTTPError:
        pass
