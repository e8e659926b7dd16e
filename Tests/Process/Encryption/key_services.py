"""Data keys are wrapped by AWS KMS (moto) and by Vault."""

import base64
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from Encryption.marked import (
    Lab,
    MarkedWeb,
    check_encrypted,
    check_run,
    environment,
    items,
    merged,
    moto,
    new_key,
    refused,
    refused_node,
    responds,
    run,
    variables,
    wait_until,
)
from harness import Skip, free_port

pytestmark = [pytest.mark.slow, pytest.mark.encryption]


def test_aws_kms(lab: Lab) -> None:
    store, web = moto(), MarkedWeb(lab, hosts=2, pages=10)
    import boto3
    import botocore.config

    access = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}
    direct = botocore.config.Config(proxies={}, defaults_mode="legacy")
    kms = boto3.client("kms", "eu-west-1", endpoint_url=store.endpoint, config=direct, **access)
    first, second = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    key = {"enabled": True, "kms_provider": "aws-kms", "kms_key_id": first}
    node, aws = lab.node("node", merged(web.config(), {"encryption": key})), environment(store.endpoint)
    node.environment = aws
    run_id = node.start().dispatch("pages")
    check_run(lab, node, run_id, web, aws)
    check_encrypted(node.data)

    def wrapping_key() -> str:
        wrapped = base64.b64decode(json.loads((node.data / "mocra-key.json").read_text())["wrapped_key"])
        return kms.decrypt(CiphertextBlob=wrapped, EncryptionContext={"purpose": "mocra data key"})["KeyId"]

    assert wrapping_key() == first
    rotate = ["encryption", "rotate", "--data-dir", node.data, "--to"]
    refused(lab, "NotFoundException", *rotate, f"kms_key_id={first[:-12]}{'0' * 12}", env=aws)
    run(lab, *rotate, f"kms_key_id={second}", env=aws)
    assert wrapping_key() == second
    node.stop()
    node.configure({"encryption": {"kms_key_id": second}})
    node.environment = environment(f"http://127.0.0.1:{free_port()}")
    refused_node(node, "cannot be unlocked: AWS KMS")
    node.environment = aws
    check_run(lab, node.start(), run_id, web, aws)

    local = new_key(lab)["kms_key_id"]
    run(lab, *rotate, "kms_provider=local", "--to", f"kms_key_id={local}", env=aws)
    assert items(lab, node.data / "runs" / run_id / "items.jsonl") == web.urls()


def test_vault(lab: Lab) -> None:
    own = Path(__file__).resolve().parents[3] / ".build/vault/bin"
    program = shutil.which("vault") or shutil.which("vault", path=own)
    if not program:
        raise Skip("vault is neither in PATH nor in .build/vault/bin: install conda-forge's vault")
    port = free_port()
    env = {name: "" for name in os.environ if name.startswith("VAULT_") or name.lower().endswith("_proxy")}
    env |= {"VAULT_ADDR": f"http://127.0.0.1:{port}", "VAULT_TOKEN": "test", "HOME": str(lab.directory)}
    env["PATH"] = f"{Path(program).parent}:{os.environ['PATH']}"
    flags = [
        "-dev",
        "-dev-no-store-token",
        "-dev-root-token-id=test",
        f"-dev-listen-address=127.0.0.1:{port}",
    ]
    quiet = subprocess.DEVNULL
    server = subprocess.Popen([program, "server", *flags], env=env, stdout=quiet, stderr=quiet)
    lab.callback(server.wait)
    lab.callback(server.kill)
    wait_until("Vault", lambda: responds(port, "/v1/sys/health"), timeout=120)

    def vault(*arguments: str) -> None:
        subprocess.run([program, *arguments], env=env, check=True, capture_output=True)

    vault("secrets", "enable", "transit")
    vault("write", "-f", "transit/keys/mocra")
    key = {
        "enabled": True,
        "kms_provider": "command",
        "kms_key_id": "mocra",
        "wrap_command": "vault write -field=ciphertext transit/encrypt/$KMS_KEY_ID plaintext=-",
        "unwrap_command": "vault write -field=plaintext transit/decrypt/$KMS_KEY_ID ciphertext=-",
    }
    web = MarkedWeb(lab, hosts=2, pages=10)
    node = lab.node("node", merged(web.config(), {"encryption": key}))
    node.environment = env
    run_id = node.start().dispatch("pages")
    check_run(lab, node, run_id, web, env | variables(key))
    check_encrypted(node.data)

    # Afterwards Vault refuses whatever the first version of its key wrapped.
    vault("write", "-f", "transit/keys/mocra/rotate")
    run(
        lab,
        "encryption",
        "rotate",
        "--data-dir",
        node.data,
        "--config",
        node.directory / "mocra.toml",
        env=env,
    )
    vault("write", "transit/keys/mocra/config", "min_decryption_version=2")
    node.stop()
    check_run(lab, node.start(), run_id, web, env | variables(key))
    node.stop()
    node.environment = env | {"VAULT_TOKEN": "other"}
    refused_node(node, "permission denied")
    node.environment = env
    vault("operator", "seal")
    refused_node(node, "sealed")
