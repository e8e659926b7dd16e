"""Encrypted directories hide their content, survive kills, convert both ways, and refuse bad keys."""

import json
import math
import os
import random
import shutil
import stat
import time
from pathlib import Path

import pytest
from Encryption.marked import (
    ITEM_MARK,
    MAGICS,
    MARKS,
    STORAGE,
    URL_MARK,
    USAGE,
    Config,
    Lab,
    MarkedWeb,
    Node,
    check_encrypted,
    check_run,
    contents,
    flip,
    items,
    marks_in,
    merged,
    new_key,
    refused,
    refused_node,
    run,
    start,
    temporary,
    variables,
    wait_until,
)
from serving import Reply

pytestmark = pytest.mark.encryption


def marked_node(
    lab: Lab, name: str, web: MarkedWeb, key: Config | None, config: Config | None = None
) -> Node:
    node = lab.node(name, merged(web.config(), {"encryption": key}, config))
    node.environment["TMPDIR"] = str(temporary(lab))
    return node


def finished_node(lab: Lab, key: Config | None) -> tuple[Node, MarkedWeb, str]:
    """A stopped node with one completed run."""
    web = MarkedWeb(lab, hosts=2, pages=10)
    node = marked_node(lab, "node", web, key).start()
    run_id = node.dispatch("pages")
    node.wait_for_run(run_id)
    node.stop()
    return node, web, run_id


def test_a_node_hides_urls_cookies_and_items(lab: Lab) -> None:
    for key in (None, new_key(lab)):
        name = "encrypted" if key else "plain"
        web = MarkedWeb(lab, hosts=3, pages=10)
        web.broken = {(0, 9)}
        module = web.module()
        module["options"]["response_cache"] = 600
        node = marked_node(lab, name, web, key, {"modules": [module]})
        files = {"jsonl": "items.jsonl", "csv": "items.csv", "warc": "pages.warc.gz"}
        sinks = [{"type": kind, "path": node.data / "runs/{run}" / file} for kind, file in files.items()]
        node.configure({"sinks": [*sinks, {"type": "jsonl", "path": lab.directory / "{run}.jsonl"}]})
        run_id = node.start().dispatch("pages")
        output = lab.directory / f"{run_id}.jsonl"
        node.wait_for_run(run_id)
        node.post("/control/pause", {"scope": "module:pages"})
        assert URL_MARK in node.get("/dlq/messages")["messages"][0]["url"]
        assert stat.S_IMODE(node.data.stat().st_mode) == 0o700
        backups, directory = lab.directory / f"{name}-backups", node.data / "runs" / run_id
        run(lab, "backup", "stream", "--data-dir", node.data, "--destination", backups)
        run(lab, "backup", "snapshot", "--data-dir", directory, "-o", backups / "run.tar.zst")
        # A kill leaves the write-ahead log, and a stop leaves tables.
        node.kill()
        found = marks_in(node.data)
        node.start().stop()
        expected = [url for url in web.urls() if url != web.url(0, 9)]
        assert items(lab, directory / "items.jsonl") == items(lab, output) == expected
        assert ITEM_MARK in output.read_text()
        if not key:
            assert found == marks_in(node.data) == marks_in(backups) == MARKS
            continue
        check_encrypted(node.data)
        assert not found | marks_in(backups, temporary(lab))
        assert (node.data / "response-cache/CURRENT").exists()
        assert run(lab, "decrypt", directory / "items.csv")[0].count(b"\n") == len(expected) + 1
        assert b"pages.warc.gz: " in run(lab, "verify", node.data)[0]
        assert web.url(0, 9).encode() in run(lab, "dlq", "--state", directory)[0]
        run(lab, "restore", backups / "run.tar.zst", "--data-dir", "one")
        assert items(lab, lab.directory / "one/items.jsonl") == expected
        assert web.url(1, 1).encode() in run(lab, "log", "--state", "one")[0]


def test_a_crawl_hides_its_state_and_cache_and_resumes(lab: Lab) -> None:
    web, key = MarkedWeb(lab, hosts=2, pages=20), variables(new_key(lab))
    state, cache, seeds = lab.directory / "state", lab.directory / "cache", lab.directory / "seeds.txt"
    # A list of this length is copied into the state directory.
    seeds.write_text(f"{web.url(1, 1)}\n" * 10_100)
    flags = ["-o", "items.jsonl", "--cache", cache, "--from", seeds, "--cookie", "a=b"]
    run(lab, *web.crawl(state, *flags, "--max-pages", "10"), env=key, code=4)
    assert list(state.glob("*.seed-copy"))
    check_encrypted(state, cache)
    # The directory names its key file.
    run(lab, "crawl", "--resume", state, "--max-pages", "1000")
    check_encrypted(state, cache)
    assert items(lab, lab.directory / "items.jsonl") == web.urls()
    assert b"200" in run(lab, "why", web.url(1, 3), "--state", state)[0]
    run(lab, *web.crawl(None, "-o", "again.jsonl", "--cache", "second"), env=key)
    check_encrypted(lab.directory / "second")


def test_kills_lose_nothing(lab: Lab) -> None:
    kills, chance = 100 if lab.options.full else 4, random.Random(52)
    web, runs = MarkedWeb(lab, hosts=4, pages=8 * kills), []
    config = {"politeness": {"delay_ms": 10}}
    node = marked_node(lab, "node", web, new_key(lab), config)
    for _ in range(kills):
        fetched = len(web.log)
        node.start()
        if not runs or node.run(runs[-1])["state"] == "completed":
            runs.append(node.dispatch("pages"))
        goal = fetched + chance.randrange(1, 30)
        wait_until(
            "progress",
            lambda n=goal: len(web.log) >= n or node.run(runs[-1])["state"] == "completed",
            interval=0.01,
        )
        node.kill()
    node.start()
    for run_id in runs:
        check_run(lab, node, run_id, web)
    assert len(web.log) < len(runs) * len(web.urls()) + 30 * kills, "the crawl started over"
    node.stop()
    run(lab, "verify", node.data)
    check_encrypted(node.data)


def test_conversion_survives_kills_both_ways(lab: Lab) -> None:
    web, key, chance = MarkedWeb(lab, hosts=2, pages=60), new_key(lab), random.Random(7)
    web.limit = 20
    node = marked_node(lab, "node", web, None, {"politeness": {"delay_ms": 40}}).start()
    run_id = node.dispatch("pages")
    keyring, own = node.data / "mocra-key.json", node.data / "notes.txt"
    own.write_text("the user's")
    # Enough files that a kill arrives among them.
    for number in range(150):
        (node.data / "runs" / run_id / f"part-{number}.jsonl").write_text(f"{ITEM_MARK} {number}\n")

    def convert(direction: str) -> None:
        wait_until("progress", lambda: len(web.log) >= web.limit)
        command = ["encryption", direction, "--data-dir", node.data]
        refused(lab, "in use", *command, env=variables(key), code=USAGE)
        node.kill()
        if direction == "enable":
            # The node has to cut this off, in the middle of an encrypted frame.
            with open(node.data / "runs" / run_id / "items.jsonl", "a") as file:
                file.write('{"url": "' + "not committed" * 20_000)
        interrupted = 0
        while interrupted < (10 if lab.options.full else 2):
            process = start(lab, *command, env=variables(key))
            while process.poll() is None and not is_converting(keyring):
                time.sleep(0.001)
            time.sleep(chance.uniform(0, 0.02))
            process.kill()
            process.communicate()
            if is_converting(keyring):
                interrupted += 1
            else:
                other = "disable" if direction == "enable" else "enable"
                run(lab, "encryption", other, "--data-dir", node.data, env=variables(key))
        node.configure({"encryption": key})
        refused_node(node, f"finish with `mocra encryption {direction}`")
        run(lab, *command, env=variables(key))

    convert("enable")
    assert own.read_text() == "the user's"
    own.unlink()
    check_encrypted(node.data)
    web.limit = len(web.log) + 20
    node.start()
    convert("disable")
    web.limit = math.inf
    assert not keyring.exists() and not any(data.startswith(MAGICS) for data in contents(node.data).values())
    for number in range(150):
        assert (node.data / "runs" / run_id / f"part-{number}.jsonl").read_text() == f"{ITEM_MARK} {number}\n"
    node.configure({"encryption": None})
    check_run(lab, node.start(), run_id, web)


def test_converting_a_copy_leaves_the_raft_directory_alone(lab: Lab) -> None:
    raft, copy, key = lab.directory / "raft-log", lab.directory / "copy", variables(new_key(lab))
    [node] = lab.cluster(
        1, merged(MarkedWeb(lab, hosts=1, pages=1).config(), {"raft": {"data_dir": raft}})
    ).nodes
    node.wait_for_run(node.dispatch("pages"))
    node.stop()
    shutil.copytree(node.data, copy)
    enable, before = ["encryption", "enable", "--config", node.directory / "mocra.toml"], contents(raft)
    run(lab, *enable, "--data-dir", copy, env=key)
    assert before and contents(raft) == before and not marks_in(copy)
    run(lab, *enable, "--data-dir", node.data, env=key)
    check_encrypted(raft)


def is_converting(keyring: Path) -> bool:
    try:
        return "conversion" in keyring.read_text()
    except FileNotFoundError:
        return False


def test_bad_keys_are_refused_and_rotation_rewrites_nothing(lab: Lab) -> None:
    key, other = new_key(lab), new_key(lab, "other")
    node, web, run_id = finished_node(lab, key)
    (lab.directory / "short").write_bytes(b"0" * 31)
    for section, text in [
        (None, "it is encrypted: set enabled = true"),
        (other, "is the wrong key"),
        (key | {"kms_key_id": "missing"}, "the key file missing cannot be read"),
        (key | {"kms_key_id": lab.directory / "short"}, "exactly 32 bytes"),
    ]:
        node.configure({"encryption": section})
        refused_node(node, text)
    item_file = node.data / "runs" / run_id / "items.jsonl"
    refused(lab, "is the wrong key", "decrypt", item_file, env=variables(other))
    refused(lab, "is the wrong key", "verify", node.data, env=variables(other))

    before = contents(node.data)
    run(lab, "encryption", "rotate", "--data-dir", node.data, "--to", f"kms_key_id={other['kms_key_id']}")
    assert [path.name for path, data in contents(node.data).items() if before[path] != data] == [
        "mocra-key.json"
    ]
    node.configure({"encryption": key})
    refused_node(node, "is the wrong key")
    node.configure({"encryption": other})
    check_run(lab, node.start(), run_id, web)
    node.stop()

    (node.data / "mocra-key.json").write_text("{")
    refused_node(node, "mocra-key.json: it is damaged")
    (node.data / "mocra-key.json").unlink()
    refused_node(node, "mocra-key.json is missing")
    refused(lab, "has no mocra-key.json", "encryption", "disable", "--data-dir", node.data)
    refused(lab, "restore that file", "backup", "snapshot", "--data-dir", node.data, "-o", "a.tar.zst")


def test_a_plain_store_is_refused_with_a_key(lab: Lab) -> None:
    (node, web, _), key = finished_node(lab, None), new_key(lab)
    node.configure({"encryption": key})
    refused_node(node, "mocra encryption enable")
    snapshot = ["backup", "snapshot", "--data-dir", node.data, "-o", "a.tar.zst"]
    refused(lab, "is not encrypted", *snapshot, env=variables(key), code=USAGE)
    state = lab.directory / "state"
    run(lab, *web.crawl(state, "-o", "items.jsonl", "--max-pages", "3"), code=4)
    refused(lab, "mocra encryption enable", "crawl", "--resume", state, env=variables(key))
    inside = shutil.copy(key["kms_key_id"], state)
    refused(
        lab, "move it out", "encryption", "enable", "--data-dir", state, env=variables({"kms_key_id": inside})
    )
    part = ["encryption", "enable", "--data-dir", state / "store"]
    refused(lab, "convert all of that", *part, env=variables(key))
    refused(lab, "no key", "encryption", "enable", "--data-dir", state, code=USAGE)
    refused(lab, "kms_key_id: missing", *web.crawl(None), env=variables({"enabled": True}), code=USAGE)


def test_logs_and_items_may_end_in_zeros_or_be_cut(lab: Lab) -> None:
    web = MarkedWeb(lab, hosts=2, pages=40)
    node = marked_node(lab, "node", web, new_key(lab), {"politeness": {"delay_ms": 40}}).start()
    run_id, store = node.dispatch("pages"), node.data / "shared/store"
    for round_number, zeros in enumerate([65_536, 3, 7] if lab.options.full else [65_536]):
        wait_until("progress", lambda n=round_number: len(web.log) >= 20 * (n + 1), interval=0.01)
        node.kill()
        appended = [node.data / "runs" / run_id / "items.jsonl", node.data / "audit.jsonl"]
        for path in [max(store.glob("*.log")), *store.glob("MANIFEST-*"), *appended]:
            with open(path, "ab") as file:
                file.write(bytes(zeros))
        # The header of a new log never reached the disk.
        (store / f"{int(max(store.glob('*.log')).stem) + 50:06}.log").write_bytes(bytes(zeros))
        run(lab, "verify", node.data)
        node.start()
    check_run(lab, node, run_id, web)
    assert len(web.log) < len(web.urls()) + 25, "committed pages were lost"
    node.post("/control/pause", {"scope": "module:pages"})
    audit = run(lab, "decrypt", node.data / "audit.jsonl")[0]
    assert [json.loads(line)["path"] for line in audit.splitlines()] == ["/tasks/dispatch", "/control/pause"]
    node.kill()
    flip(max(store.glob("*.log")), 60)
    refused_node(node, "is damaged")


def test_altered_files_are_detected(lab: Lab) -> None:
    node, _, run_id = finished_node(lab, key := new_key(lab))
    chance, path = random.Random(3), node.data / "runs" / run_id / "big.jsonl"
    run(lab, "encryption", "disable", "--data-dir", node.data)
    path.write_bytes(plain := chance.randbytes(200_000))
    (node.data / "node.json").write_text('{"paused":[]}')
    run(lab, "encryption", "enable", "--data-dir", node.data, env=variables(key))
    sealed, block = path.read_bytes(), 1 << 16
    assert run(lab, "decrypt", path)[0] == plain
    swapped = (
        sealed[:32] + sealed[32 + block : 32 + 2 * block] + sealed[32 : 32 + block] + sealed[32 + 2 * block :]
    )
    cases = [swapped, sealed[:32] + sealed[32 + block :], sealed[:-1], sealed[:40]]
    offsets = [20, 32, 36, 32 + block + 5, len(sealed) - 1]
    offsets += [chance.randrange(16, len(sealed)) for _ in range(150 if lab.options.full else 2)]
    cases += [
        sealed[:at] + bytes([sealed[at] ^ 1 << chance.randrange(8)]) + sealed[at + 1 :] for at in offsets
    ]
    for data in cases:
        path.write_bytes(data)
        assert plain.startswith(run(lab, "decrypt", path, code=STORAGE)[0])
    path.write_bytes(swapped)
    assert b"damaged or was altered" in run(lab, "verify", node.data, code=STORAGE)[0]
    refused(lab, "damaged or was altered", "encryption", "disable", "--data-dir", node.data)
    flip(node.data / "node.json", -20)
    assert node.start(wait=False).wait_exit() == STORAGE and "node.json" in node.log, node.log
    (node.data / "node.json").write_text('{"paused":[]}')
    assert node.start(wait=False).wait_exit() == STORAGE and "is not encrypted" in node.log, node.log


def test_outputs_that_cannot_be_encrypted_are_refused(lab: Lab) -> None:
    web, key = MarkedWeb(lab, hosts=1, pages=3), new_key(lab)
    node = marked_node(lab, "node", web, key)
    node.configure({"sinks": [{"type": "parquet", "path": node.data / "runs/{run}/items.parquet"}]})
    node.start().dispatch("pages")
    wait_until("the refusal", lambda: "this kind of output cannot be encrypted" in node.log)
    check_encrypted(node.data)


def test_refused_items_are_encrypted_and_counted_on_resume(lab: Lab) -> None:
    refusing = lab.serve(lambda _: Reply("Unprocessable", status=422), keep_alive=False)
    web, state = MarkedWeb(lab, hosts=1, pages=7), lab.directory / "state"
    flags = ["-o", refusing.base_url + "/", "--max-pages", "3"]
    run(lab, *web.crawl(state, *flags), env=variables(new_key(lab)), code=4)
    summary = json.loads(run(lab, "crawl", "--resume", state, "--max-pages", "100", "--json", code=3)[0])
    assert [(w["code"], w["count"]) for w in summary["warnings"]] == [("items_refused", 7)]
    assert items(lab, state / "refused-0.jsonl") == web.urls()
    check_encrypted(state)


def test_scrape_jobs_read_their_encrypted_results(lab: Lab) -> None:
    web = MarkedWeb(lab, hosts=1, pages=7)
    node = marked_node(lab, "node", web, new_key(lab), {"api": {"scrape": True}}).start()
    job = node.post("/v2/batch/scrape", {"urls": web.urls()})["id"]
    wait_until("the job", lambda: node.get(f"/v2/batch/scrape/{job}")["status"] == "completed")
    documents = node.get(f"/v2/batch/scrape/{job}")["data"]
    assert sorted(document["metadata"]["sourceURL"] for document in documents) == web.urls()
    check_encrypted(node.data)


def test_a_key_command_may_fail(lab: Lab) -> None:
    # A stand-in that needs no server. The tests of real key services are in key_services.py.
    secret = lab.directory / "secret"
    secret.write_bytes(os.urandom(16).hex().encode())
    openssl = 'openssl enc -aes-256-cbc -pbkdf2 -iter 1 -pass "file:$KMS_KEY_ID"'
    commands = {"wrap_command": openssl, "unwrap_command": openssl + " -d"}
    key = {"enabled": True, "kms_provider": "command", "kms_key_id": str(secret)} | commands
    node, web, run_id = finished_node(lab, key)
    item_file = node.data / "runs" / run_id / "items.jsonl"
    assert "openssl" not in (node.data / "mocra-key.json").read_text()
    assert items(lab, item_file, variables(key)) == web.urls()
    run(lab, "decrypt", item_file, "--config", node.directory / "mocra.toml")
    refused(lab, "unwrap_command is not set", "decrypt", item_file)
    cases = [
        ("echo sealed >&2; exit 3", "exit code 3: sealed"),
        ("true", "printed nothing"),
        ("yes", "printed more than"),
        ("echo '!'", "did not print a key"),
        ("head -c 32 /dev/zero | base64", "the wrong key"),
    ]
    for command, text in cases + [("sleep 100", "did not finish")] * lab.options.full:
        refused(lab, text, "decrypt", item_file, env=variables(key | {"unwrap_command": command}))
    # A key that cannot be unwrapped must never replace one that can.
    rotate = ["encryption", "rotate", "--data-dir", node.data, "--to", "wrap_command=echo x"]
    refused(lab, "cannot be wrapped", *rotate, env=variables(key))
    assert items(lab, item_file, variables(key)) == web.urls()
