"""The example worker, which stalls once at an event with `stall` in its payload, until the test lets it continue."""

import json
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[3] / "examples" / "receivers" / "python"))
from worker import Worker, main


class StallingWorker(Worker):
    def apply_once(self, event):
        stalled = self.stall(event, "before the transaction")
        super().apply_once(event)
        if stalled:
            self.file("ended").touch()

    def apply(self, db, event):
        if self.stall(event, "in the transaction"):
            self.file("ended").touch()
        super().apply(db, event)

    def stall(self, event, point):
        if event["data"].get("stall") != point:
            return False
        try:
            self.file("stalled").touch(exist_ok=False)
        except FileExistsError:
            return False
        while not self.file("continue").exists():
            time.sleep(0.01)
        return True

    def file(self, name):
        return Path(self.server.database).with_name(name)

    def do_GET(self):
        with closing(sqlite3.connect(self.server.database, timeout=30)) as db:
            rows = db.execute("select key, data, worker, number from effects order by number").fetchall()
        self.answer(200)
        self.wfile.write(json.dumps(rows).encode())


main(StallingWorker)
