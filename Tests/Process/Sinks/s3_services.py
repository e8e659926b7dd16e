"""mocra follows the rules of S3, KMS and the AWS SDKs, and works around those of compatible stores."""

import base64
import hashlib
import json
import os
import socket
import subprocess
import time
from typing import Any

import pytest
from Content.sites import Reply, Site, links, read_items
from harness import Lab
from Sinks import s3_servers
from Sinks.s3 import NO_KEYS, Mocra, crawl, credential_sources
from Sinks.s3_servers import Call, Gateway, MinIO, Store, error

pytestmark = pytest.mark.sinks


def save(lab: Lab, server: Gateway | MinIO, site: Site, bucket: str, *paths: str) -> dict[str, str]:
    """Saves some of a site's files, and returns their keys by their URL's path."""
    site.pages["/"] = links(*paths)
    crawl(lab, server, site.url, "--save", f"s3://{bucket}", "-o", "items.jsonl").wait()
    items = read_items(lab.directory / "items.jsonl")
    return {item["url"].removeprefix(site.url): item["path"] for item in items if item.get("path")}


def check_nested_names(lab: Lab, server: Gateway | MinIO, store: Store) -> None:
    paths = ["/a", "/a/v1", "/b/v1", "/b", "/c", "/c/d", "/c/d/e", "/c/d/f", "/c/g"]
    site, bucket = Site(lab, {path: Reply(path, "application/x-unknown") for path in paths}), store.bucket()
    first = save(lab, server, site, bucket, "/a", "/b/v1")
    keys = save(lab, server, site, bucket, *paths)
    assert first.items() <= keys.items() and keys["/a/v1"] == f"{site.folder}/a-2/v1", keys
    assert not any(other.startswith(key + "/") for key in keys.values() for other in keys.values()), keys
    assert save(lab, server, site, bucket, *reversed(paths)) == keys
    assert store.keys(bucket) == sorted(keys.values())
    assert [store.get(bucket, keys[path]).decode() for path in paths] == paths


@pytest.mark.variants
def test_no_saved_file_is_below_another(lab: Lab) -> None:
    gateway = Gateway(lab)
    check_nested_names(lab, gateway, gateway.store)


def test_the_switches_for_fips_and_configured_endpoints(lab: Lab) -> None:
    """A proxy that forwards nothing learns which host mocra wants."""
    proxy = lab.enter_context(socket.create_server(("127.0.0.1", 0)))
    proxy.settimeout(120)
    environment = {
        "https_proxy": f"socks5h://127.0.0.1:{proxy.getsockname()[1]}",
        "AWS_ACCESS_KEY_ID": "key",
        "AWS_SECRET_ACCESS_KEY": "secret",
        "AWS_REGION": "us-west-2",
        "AWS_ENDPOINT_URL": "https://127.0.0.1:9",
        "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true",
        "AWS_USE_FIPS_ENDPOINT": "True",
    }
    command = [lab.binary, "crawl", "--from", "s3://lists/a.txt", "--no-state"]
    process = lab.enter_context(subprocess.Popen(command, cwd=lab.directory, env=environment))
    lab.callback(process.kill)
    with proxy.accept()[0] as client:
        client.recv(100)
        client.sendall(b"\5\0")
        assert b"lists.s3-fips.us-west-2.amazonaws.com" in client.recv(300)


@pytest.mark.slow
def test_minio_lists_every_saved_file(lab: Lab) -> None:
    minio = MinIO(lab)
    check_nested_names(lab, minio, minio)


def test_files_that_are_already_nested_keep_their_keys(lab: Lab) -> None:
    gateway = Gateway(lab)
    store, bucket, other = gateway.store, gateway.store.bucket(), gateway.store.bucket()
    site = Site(lab, {path: Reply("old", "application/x-unknown") for path in ("/a", "/a/v1")})
    keys = save(lab, gateway, site, bucket, "/a") | save(lab, gateway, site, other, "/a/v1")
    store.client.copy_object(Bucket=bucket, Key=keys["/a/v1"], CopySource=f"{other}/{keys['/a/v1']}")
    site.pages["/a"].body = site.pages["/a/v1"].body = "new"
    assert save(lab, gateway, site, bucket, *keys) == keys
    assert [store.get(bucket, key) for key in store.keys(bucket)] == [b"new", b"new"]


def test_saved_files_keep_their_media_type(lab: Lab) -> None:
    types = {"/a.pdf": "application/pdf", "/b.csv": "text/csv; charset=utf-8", "/c.txt": "text/plain"}
    gateway, site = Gateway(lab), Site(lab, {path: Reply("a,b", kind) for path, kind in types.items()})
    site.pages["/a.pdf"].body = "%PDF-"
    # A signature overrules the header.
    site.pages["/d"], types["/d"] = Reply("%PDF-", "text/csv"), "application/pdf"
    site.pages["/c.txt"].type += '; charset="a  b"'
    bucket = gateway.store.bucket()
    keys = save(lab, gateway, site, bucket, *types)
    head = gateway.store.client.head_object
    assert {path: head(Bucket=bucket, Key=key)["ContentType"] for path, key in keys.items()} == types


def test_a_store_without_conditional_writes(lab: Lab) -> None:
    gateway = Gateway(lab)
    gateway.fault = lambda call: (
        error(501, "NotImplemented") if "if-none-match" in call.headers else gateway.forward(call)
    )
    # The first two ask for one name.
    paths = ["/a:b.pdf", "/a_b.pdf", "/c.pdf"]
    site, bucket = Site(lab, {path: Reply(path, "application/pdf") for path in paths}), gateway.store.bucket()
    keys = save(lab, gateway, site, bucket, *paths)
    assert [gateway.store.get(bucket, keys[path]).decode() for path in paths] == paths


def test_object_lock_requires_a_checksum(lab: Lab) -> None:
    gateway, site = Gateway(lab), Site(lab, {"/": Reply(os.urandom(600_000), "application/pdf")})

    def require_md5(call: Call) -> s3_servers.Reply:
        digest = base64.b64encode(hashlib.md5(call.body).digest()).decode()
        is_refused = call.method == "PUT" and call.headers["content-md5"] != digest
        return error(400, "InvalidRequest") if is_refused else gateway.forward(call)

    gateway.fault, url = require_md5, f"s3://{(bucket := gateway.store.bucket())}"
    crawl(lab, gateway, site.url, "-o", f"{url}/items/", "--save", f"{url}/files", "--state", "state").wait()
    assert len(gateway.store.items(bucket, "items/")) == len(gateway.store.keys(bucket, "files/")) == 1
    Mocra(
        lab, gateway.endpoint, "backup", "stream", "--data-dir", "state", "--destination", f"{url}/b"
    ).wait()


@pytest.mark.slow
def test_a_backup_stream_on_a_slow_uplink(lab: Lab) -> None:
    """A part takes twice the timeout. What the sockets buffer at its end takes much less."""
    gateway = Gateway(lab)
    crawl(lab, gateway, lab.origin().url(1), "--state", "state", "-o", "items.jsonl").wait()
    (lab.directory / "state/large").write_bytes(content := os.urandom(8 << 20))
    url, gateway.upload_rate = f"s3://{gateway.store.bucket()}/node?timeout_ms=6000", 1 << 20
    started = time.monotonic()
    Mocra(lab, gateway.endpoint, "backup", "stream", "--data-dir", "state", "--destination", url).wait()
    assert time.monotonic() - started > 6
    Mocra(lab, gateway.endpoint, "restore", url, "--data-dir", "restored").wait()
    assert (lab.directory / "restored/large").read_bytes() == content


def test_endpoints_in_a_services_section(lab: Lab) -> None:
    s3, sts, other, origin = Gateway(lab), Gateway(lab), Gateway(lab), lab.origin()
    s3.keys = sts.keys
    variables = NO_KEYS | credential_sources(lab, sts)["role"] | {"AWS_ENDPOINT_URL": ""}
    config, flags = lab.directory / "config", [origin.url(1), "-o", f"s3://{s3.store.bucket()}/"]
    profile = config.read_text() + f"endpoint_url = {other.endpoint}\nservices = own\n"
    config.write_text(profile)
    crawl(lab, other, *flags, **variables).wait(1, 'no services section "own"')
    services = f"s3 =\n  endpoint_url = {s3.endpoint}\nsts =\n  endpoint_url = {sts.endpoint}\n"
    config.write_text(f"{profile}[services own]\n{services}")
    crawl(lab, other, *flags, **variables).wait()
    assert s3.signers() and sts.log and not sts.signers() and not other.log

    # The variable outranks the file.
    crawl(lab, other, *flags, **variables | {"AWS_ENDPOINT_URL": other.endpoint}).wait()
    assert other.signers()


def test_a_kms_alias_moves_to_a_new_key(lab: Lab) -> None:
    gateway, arn = Gateway(lab), "arn:aws:kms:us-east-1:111122223333:"
    aliases: dict[str, str] = {}

    def kms(call: Call) -> s3_servers.Reply:
        """As the reference of Decrypt says: a KeyId is optional, but must name the ciphertext's key."""
        fields: dict[str, Any] = json.loads(call.body)
        key = aliases.get(fields.get("KeyId", ""), fields.get("KeyId"))
        if "Plaintext" in fields:
            blob = base64.b64encode(f"{key} {fields['Plaintext']}".encode()).decode()
            return 200, {}, json.dumps({"CiphertextBlob": blob}).encode()
        used, plain = base64.b64decode(fields["CiphertextBlob"]).decode().split()
        if key not in (None, used):
            return 400, {}, b'{"__type": "IncorrectKeyException"}'
        return 200, {}, json.dumps({"Plaintext": plain}).encode()

    gateway.fault = kms
    for state, alias in (("name", "alias/mocra"), ("arn", arn + "alias/mocra")):
        key = {"AWS_REGION": "us-east-1", "MOCRA_ENCRYPTION__ENABLED": "true"}
        key |= {"MOCRA_ENCRYPTION__KMS_PROVIDER": "aws-kms", "MOCRA_ENCRYPTION__KMS_KEY_ID": alias}
        aliases[alias] = arn + "key/old"
        crawl(lab, gateway, lab.origin().url(1), "--state", state, **key).wait()
        aliases[alias] = arn + "key/new"
        Mocra(lab, gateway.endpoint, "verify", state, **key).wait()
    key["MOCRA_ENCRYPTION__KMS_KEY_ID"] = arn + "key/new"
    Mocra(lab, gateway.endpoint, "verify", "arn", **key).wait(5, "IncorrectKeyException")


def test_columns_that_differ_only_in_case(lab: Lab) -> None:
    gateway, fields = Gateway(lab), ["--select", "URL=css:h1"]
    output = f"s3://{gateway.store.bucket()}/items.parquet"
    crawl(lab, gateway, lab.origin().url(1), *fields, "-o", output).wait(0, "URL and url")
