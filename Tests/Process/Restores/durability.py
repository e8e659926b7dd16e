"""The order of system calls that lets manifests, backups and restores survive a power cut."""

import signal
import subprocess
import time
from pathlib import Path

from Commands.histories import make_site
from Commands.support import FAST, preloading, run, wait_until

RECORDER = r"""
static int note(int result, const char *call, const char *path, const char *other) {
    if (result != 0) return result;
    int log = open("calls", O_WRONLY | O_CREAT | O_APPEND, 0600);
    dprintf(log, "%s\t%s\t%s\n", call, path, other);
    close(log);
    return 0;
}
static int note_sync(int result, int file) {
    char link[64], path[4096] = "";
    sprintf(link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) < 0 ? result : note(result, "sync", path, "");
}
int fsync(int file) { return note_sync(REAL(fsync)(file), file); }
int fdatasync(int file) { return note_sync(REAL(fdatasync)(file), file); }
int rename(const char *from, const char *to) { return note(REAL(rename)(from, to), "rename", to, from); }
int link(const char *from, const char *to) { return note(REAL(link)(from, to), "link", to, ""); }
int unlink(const char *path) { return note(REAL(unlink)(path), "unlink", path, ""); }
"""


def take_calls(lab):
    """Each call's name, its path and, for a rename, its source."""
    root = lab.directory.resolve()
    rows = [line.split("\t") for line in (root / "calls").read_text().splitlines()]
    (root / "calls").unlink()
    return [(call, root / path, root / other) for call, path, other in rows]


def last(calls, name, path):
    found = [index for index, call in enumerate(calls) if call[:2] == (name, path)]
    assert found, f"no {name} of {path}"
    return found[-1]


def check_published(calls, target):
    """Content comes before its directory and its name. Returns when the name became durable."""
    target = target.resolve()
    renamed = last(calls, "rename", target)
    before, source = calls[:renamed], calls[renamed][2]
    linked = {path for call, path, _ in before if call == "link"}
    last(before, "sync", source)
    for path in [source / path.relative_to(target) for path in target.rglob("*")]:
        written = last(before, "link" if path in linked else "sync", path)
        assert written < last(before, "sync", path.parent), path
    return renamed + [call[:2] for call in calls[renamed:]].index(("sync", target.parent))


def test_parts_are_durable_before_their_manifest(lab):
    (out := lab.directory.resolve() / "out").mkdir()
    flags = ("--state=state", "-o=out/a.jsonl", "--rotate=1MB")
    run(lab, "crawl", make_site(lab, 3).url, *FAST, *flags, env=preloading(lab, RECORDER))
    calls = take_calls(lab)
    check_published(calls, lab.directory / "state/crawl.json")
    durable = check_published(calls, out / "_a.jsonl.manifest.json")
    assert durable < last(calls, "unlink", out / "_a.jsonl.manifest.partial.json")
    own = [call[:2] for call in calls if call[1].is_relative_to(out)]
    assert own[own.index(("sync", out / "a-00001.jsonl")) + 1] == ("sync", out)


def test_backups_and_restores_are_durable_before_anything_relies_on_them(lab):
    env, backups = preloading(lab, RECORDER), lab.directory.resolve() / "backups"
    run(lab, "crawl", make_site(lab, 3).url, *FAST, "--state=state")
    run(lab, "backup", "snapshot", "--data-dir=state", "--output=a.tar.zst", env=env)
    check_published(take_calls(lab), lab.directory / "a.tar.zst")
    run(lab, "restore", "a.tar.zst", "--data-dir=restored", env=env)
    check_published(take_calls(lab), lab.directory / "restored")

    def back_up():
        earlier = set(backups.glob("2*"))
        command = [lab.binary, "backup", "stream", "--data-dir=state", "--destination=backups", "--keep=1"]
        process = subprocess.Popen(command, cwd=lab.directory, env=env)
        lab.callback(process.kill)
        wait_until("a backup", lambda: list(backups.glob("2*")) and not any(map(Path.exists, earlier)))
        process.send_signal(signal.SIGINT)
        process.wait()
        return next(backups.glob("2*")), take_calls(lab)

    old, _ = back_up()
    # A backup is named after its second.
    wait_until("the next second", lambda: time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()) > old.name)
    new, calls = back_up()
    deleted = [call == "unlink" and path.is_relative_to(old) for call, path, _ in calls].index(True)
    assert check_published(calls, new) < deleted
