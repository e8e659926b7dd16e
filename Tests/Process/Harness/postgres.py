"""A throwaway Postgres server. It listens on a Unix socket, which nodes reach from any network namespace."""

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any


class Postgres:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.dsn = f"host={directory} user=tester dbname=postgres"
        directory.mkdir()
        if os.getuid() == 0:
            shutil.chown(directory, "postgres", "postgres")
        (directory / "dsn").touch(0o600)
        (directory / "dsn").write_text(self.dsn + "\n")
        self._run("initdb", "-U", "tester", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")

    @staticmethod
    def programs() -> Path | None:
        return max((path.parent for path in Path("/usr/lib/postgresql").glob("*/bin/initdb")), default=None)

    def _run(self, program: str, *arguments: str) -> None:
        # Postgres refuses to run as root.
        user = "postgres" if os.getuid() == 0 else None
        command = [f"{self.programs()}/{program}", "-D", "data", *arguments]
        done = subprocess.run(command, user=user, group=user, cwd=self.directory, capture_output=True)
        assert done.returncode == 0, f"{program}: {done.stderr.decode()}"

    def start(self) -> None:
        options = f"-c listen_addresses= -c unix_socket_directories={self.directory} -c fsync=off"
        self._run("pg_ctl", "start", "--wait", "--log", "log", "--options", options)

    def stop(self) -> None:
        if (self.directory / "data/postmaster.pid").exists():
            self._run("pg_ctl", "stop", "--mode", "immediate")

    def sink(self, table: str = "items") -> dict[str, Any]:
        """A `[[sinks]]` entry."""
        return {"type": "postgres", "table": table, "dsn_file": self.directory / "dsn"}

    def query(self, sql: str) -> list[str]:
        done = subprocess.run(["psql", "-XAt", "-c", sql, self.dsn], capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout.splitlines()

    def items(self, table: str = "items") -> list[dict[str, Any]]:
        return [json.loads(row) for row in self.query(f"SELECT item FROM {table}")]
