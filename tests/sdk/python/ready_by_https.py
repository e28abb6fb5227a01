"""Succeeds if a node answers `/health/ready` with 200, and its certificate is of this CA.

python ready_by_https.py HOST:PORT CA_FILE
"""

import http.client
import ssl
import sys

address, ca_file = sys.argv[1:]
connection = http.client.HTTPSConnection(address, timeout=10, context=ssl.create_default_context(cafile=ca_file))
connection.request("GET", "/health/ready")
response = connection.getresponse()
print("STATUS", response.status, response.read().decode())
sys.exit(0 if response.status == 200 else 1)
