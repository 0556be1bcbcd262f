import json
import sys
import uuid

import psycopg

_, host, port, name, user, password = sys.argv[1:]
conn = psycopg.connect(host=host, port=port, dbname=name, user=user, password=password)
order_id = 42

for line in sys.stdin.buffer:
    payload, headers = map(json.loads, line.split(b"\t"))
    # SNIPPET
    print("committed", flush=True)
