"""Rendering as an ordinary user, under the system call filters of the shipped profiles and systemd units."""

import ctypes
import errno
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from Browser.scripted import Lab, Site, Skip, page, run

pytestmark = [pytest.mark.slow, pytest.mark.browser]

DEPLOY = Path(__file__).resolve().parents[3] / "deploy"
ALLOW, ERRNO, MASKED_EQ = 0x7FFF0000, 0x50000, 7
NAMESPACES = {"user": 0x10000000, "pid": 0x20000000, "net": 0x40000000, "others": 0x0E020000}


class Comparison(ctypes.Structure):
    _fields_ = (
        ("argument", ctypes.c_uint),
        ("operator", ctypes.c_int),
        ("mask", ctypes.c_uint64),
        ("value", ctypes.c_uint64),
    )


class Filter:
    """The allowed calls, each with the flags that its first argument may not have."""

    def __init__(self, calls: dict[str, int], error: int) -> None:
        self.library = ctypes.CDLL("libseccomp.so.2")
        self.library.seccomp_init.restype = ctypes.c_void_p
        self.context = ctypes.c_void_p(self.library.seccomp_init(ERRNO | error))
        for name, mask in calls.items():
            if (number := self.library.seccomp_syscall_resolve_name(name.encode())) >= 0:
                rule = ctypes.byref(Comparison(0, MASKED_EQ, mask, 0))
                assert self.library.seccomp_rule_add_array(self.context, ALLOW, number, bool(mask), rule) == 0

    def load(self) -> None:
        assert self.library.seccomp_load(self.context) == 0


def profile_calls(name: str) -> dict[str, int]:
    rules = json.loads((DEPLOY / name).read_text())["syscalls"]
    return {
        call: rule["args"][0]["value"] if "args" in rule else 0 for rule in rules for call in rule["names"]
    }


def expand(names: list[str]) -> set[str]:
    calls = {name for name in names if name[:1] not in ("@", "#", "")}
    for group in (name for name in names if name.startswith("@")):
        lines = subprocess.check_output(["systemd-analyze", "syscall-filter", group], text=True).splitlines()
        calls |= expand([line.strip() for line in lines[1:]])
    return calls


def unit_filter(*files: str) -> Filter:
    """Follows systemd.exec(5) for SystemCallFilter and RestrictNamespaces."""
    if not shutil.which("systemd-analyze"):
        raise Skip("systemd is not installed")
    calls: set[str] = set()
    mask = 0
    for line in "".join((DEPLOY / name).read_text() for name in files).splitlines():
        key, _, value = line.partition("=")
        if key == "SystemCallFilter":
            named = expand(value.lstrip("~").split())
            calls = calls - named if value.startswith("~") else calls | named
        elif key == "RestrictNamespaces":
            mask = sum(flag for name, flag in NAMESPACES.items() if name not in value.split())
    return Filter(dict.fromkeys(calls, 0) | {"clone": mask, "unshare": mask}, errno.EPERM)


def scrape(lab: Lab, allowed: Filter, code: int = 0, **environment: str) -> str:
    """Returns the standard error."""
    site = Site(lab, {"/": page("app.innerHTML = '<h1>Rendered</h1>'")})
    user = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
    arguments = ["scrape", site.url, "--allow-private", "--render=always"]
    try:
        done = run(lab, *arguments, code=code, preexec_fn=allowed.load, env=os.environ | environment, **user)
    except PermissionError:
        raise Skip("the user nobody cannot run the binary") from None
    assert code != 0 or "Rendered" in done.stdout, done.stdout
    return done.stderr


def test_container_profiles(lab: Lab) -> None:
    base, browser = profile_calls("seccomp.json"), profile_calls("seccomp-browser.json")
    assert base.keys() <= browser.keys()
    assert scrape(lab, Filter(browser, errno.ENOSYS)) == ""
    assert "seccomp-browser.json" in scrape(lab, Filter(base, errno.ENOSYS), code=1)


def test_systemd_units(lab: Lab) -> None:
    assert scrape(lab, unit_filter("mocra.service", "mocra-browser.conf")) == ""
    assert "mocra-browser.conf" in scrape(lab, unit_filter("mocra.service"), code=1)


def test_without_the_sandbox(lab: Lab) -> None:
    calls = profile_calls("seccomp-browser.json") | dict.fromkeys(
        ["clone", "unshare"], sum(NAMESPACES.values())
    )
    assert "MOCRA_DOWNLOADERS__BROWSER__SANDBOX=false" in scrape(lab, Filter(calls, errno.ENOSYS), code=1)
    message = scrape(lab, Filter(calls, errno.ENOSYS), MOCRA_DOWNLOADERS__BROWSER__SANDBOX="false")
    assert "browser_protection sandbox" in message and "browser_protection network" in message, message
