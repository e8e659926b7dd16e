"""The NEON paths of the HTML reader against the portable ones, under emulation."""

import random
import shutil
import subprocess
from pathlib import Path

import pytest
from Content.sites import Lab, Skip

HTML = Path(__file__).resolve().parents[3] / "Sources/Parsing/CMocraHTML"
SOURCES = ["tokenizer.c", "reader.c", "skip.c", "elements.c", "text.c", "references_table.c"]
PIECES = [
    *"<>/='\" \t\n\0\1é@[`{",
    *("<a href=x/y=z>", '<A HREF="y">', "</a>", "<abbr>", "<div", "</div>", "<p>", "<LINK rel=next href=z>"),
    *("<p title='> <a href=1>'>", '<p title = "> <a href=2>">', "<!-- <a href=3> -->", "plain words " * 3),
    *(f"<{name}><a href=4></{name}>" for name in ("script", "TITLE", "xmp", "svg", "iframe", "noembed")),
]


@pytest.mark.variants
def test_neon_finds_the_same_tokens_and_links(lab: Lab) -> None:
    if not shutil.which("qemu-aarch64") or not Path("/usr/lib/gcc-cross/aarch64-linux-gnu").exists():
        raise Skip("qemu-user or the arm64 libraries are not installed: run scripts/bootstrap --full")
    dice = random.Random(1)
    pages = [lab.directory / f"{number}.html" for number in range(2000)]
    for page in pages:
        page.write_bytes("".join(dice.choices(PIECES, k=dice.randrange(200))).encode())

    def trace(*flags: str) -> list[list[bytes]]:
        program = lab.directory / "trace"
        sources = [Path(__file__).with_name("html_trace.c"), *(HTML / name for name in SOURCES)]
        compiler = ["clang", "--target=aarch64-linux-gnu", "-static", "-fuse-ld=lld", "-O2", "-D_GNU_SOURCE"]
        options = ["-Wall", "-Wextra", "-Werror", f"-I{HTML}", f"-I{HTML}/include", *flags]
        subprocess.run([*compiler, *options, *sources, "-o", program], check=True)
        output = subprocess.check_output(["qemu-aarch64", program, *pages], timeout=300)
        return [line.split() for line in output.splitlines()]

    neon = trace()
    portable = trace("-U__ARM_NEON")
    for page, found, expected in zip(pages, neon, portable, strict=True):
        assert found[:2] == expected[:2], page
    assert neon != portable, "both programs stop at every tag, so the NEON path did not run"
