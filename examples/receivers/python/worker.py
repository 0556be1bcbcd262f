#!/usr/bin/env python3
"""A stateless worker for a pool behind one URL (Python 3.15 or newer).

    WEBHOOK_SECRET=whsec_... python3 worker.py --port 8001 --database orders.db

All state is in the database that the workers share. SQLite keeps this example free of dependencies; workers on several
machines run the same transaction on a database server.
"""

import argparse
import json
import os
import sqlite3
import sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler

from receiver import LARGEST, Outdated, Refused, Server, verify

SCHEMA = """
create table if not exists handled (idempotency_key text primary key);
create table if not exists rebuilds (number integer primary key, key text, run text, sent integer, unique (key, run));
create table if not exists last_applied (key text primary key, sent integer);
create table if not exists effects (number integer primary key autoincrement, key text, data text, worker integer);
create index if not exists effects_key on effects (key);
"""


class Worker(BaseHTTPRequestHandler):
    def do_POST(self):
        length = int(self.headers.get("content-length") or 0)
        if length > LARGEST:
            return self.answer(413)
        body = self.rfile.read(length)
        try:
            verify(self.server.secrets, self.headers, body)
        except Refused:
            return self.answer(401)
        message = json.loads(body)
        try:
            for event in message if isinstance(message, list) else [message]:
                self.apply_once(event)
        except Outdated:
            return self.answer(409)
        except sqlite3.Error as error:
            print(f"the transaction failed: {error}", file=sys.stderr)
            return self.answer(503)
        # Only after the commit, because the answer releases the next event of the key.
        self.answer(204)

    def apply_once(self, event):
        """A request that timed out may still be running on another worker. The primary key lets only one of them commit."""
        with closing(sqlite3.connect(self.server.database, timeout=30)) as db, db:
            # This locks all of SQLite. On a database server, lock the event's key.
            db.execute("begin immediate")
            if self.record_if_new(db, event):
                self.apply(db, event)

    def record_if_new(self, db, event):
        """An event takes effect once, and once more after each rebuild has cleared its key."""
        key, rebuild = event["key"], event.get("rebuild")
        runs = [run for (run,) in db.execute("select run from rebuilds where key = ? order by number", [key])]
        sent = int(self.headers["webhook-timestamp"])
        is_outdated = db.execute("select 1 from rebuilds where key = ? and sent > ?", [key, sent]).fetchone()
        if rebuild and rebuild not in runs:
            if db.execute("select 1 from last_applied where key = ? and sent > ?", [key, sent]).fetchone():
                raise Outdated
            self.clear(db, key)
            db.execute("insert into rebuilds (key, run, sent) values (?, ?, ?)", [key, rebuild, sent])
            runs.append(rebuild)
        if rebuild and rebuild != runs[-1]:
            return False  # A later rebuild has replaced this one.
        record = " ".join([event["idempotencyKey"], *runs[-1:]])
        is_new = db.execute("insert into handled values (?) on conflict do nothing", [record]).rowcount == 1
        if is_new and is_outdated:
            raise Outdated  # This rolls the transaction back.
        if is_new:
            db.execute("replace into last_applied values (?, ?)", [key, sent])
        return is_new

    def clear(self, db, key):
        """Remove your effects of the key here. Its whole sequence follows."""
        db.execute("delete from effects where key = ?", [key])

    def apply(self, db, event):
        """Your effect goes here, in the same transaction."""
        row = [event["key"], json.dumps(event["data"]), self.server.server_port]
        db.execute("insert into effects (key, data, worker) values (?, ?, ?)", row)

    def answer(self, status):
        self.send_response(status)
        self.end_headers()

    def log_message(self, *_):
        """Requests are not logged."""


def main(handler=Worker):
    options = argparse.ArgumentParser(description="One worker of a pool that receives Strandline's webhooks.")
    options.add_argument("--host", default="127.0.0.1")
    options.add_argument("--port", type=int, default=8001)
    options.add_argument("--database", default="orders.db", help="the SQLite file that all workers share")
    given = options.parse_args()
    secrets = os.environ.get("WEBHOOK_SECRET", "").split()
    if not secrets:
        sys.exit("Set WEBHOOK_SECRET to the secret of the webhook.")
    with closing(sqlite3.connect(given.database, timeout=30)) as db:
        db.executescript(SCHEMA)
    server = Server((given.host, given.port), handler)
    server.secrets, server.database = secrets, given.database
    server.serve_forever()


if __name__ == "__main__":
    main()
