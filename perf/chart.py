"""Draws the README's chart: one bar for each job, as long as mocra's CPU time over the peer's."""

import math
from html import escape
from typing import NamedTuple

WIDTH, LABEL_WIDTH, VALUE_WIDTH, ROW_HEIGHT, TOP = 800, 410, 50, 26, 40
TITLE = "CPU time, as a multiple of the fastest peer's. Shorter is better."
STYLE = (
    "text{font:14px sans-serif;fill:#1f2328}.peer{fill:#59636e}.paper{fill:#fff}"
    ".win{fill:#0969da}.loss{fill:#bc4c00}line{stroke:#59636e;stroke-dasharray:4 3}"
)


class Bar(NamedTuple):
    job: str
    peer: str
    ratio: float


def row(bar: Bar, top: int, scale: float) -> list[str]:
    length, baseline = round(bar.ratio * scale), top + 14
    kind = "loss" if bar.ratio > 1 else "win"
    label = f'{escape(bar.job)} <tspan class="peer">({escape(bar.peer)})</tspan>'
    return [
        f'<text x="{LABEL_WIDTH - 10}" y="{baseline}" text-anchor="end">{label}</text>',
        f'<rect class="{kind}" x="{LABEL_WIDTH}" y="{top}" width="{length}" height="18"/>',
        f'<text x="{LABEL_WIDTH + length + 6}" y="{baseline}">{bar.ratio:.2f}</text>',
    ]


def draw(bars: list[Bar]) -> str:
    scale = (WIDTH - LABEL_WIDTH - VALUE_WIDTH) / max(1.5, math.ceil(max(bar.ratio for bar in bars) * 2) / 2)
    bottom, peer = TOP + ROW_HEIGHT * len(bars), LABEL_WIDTH + round(scale)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{bottom + 26}" role="img">',
        f"<title>{TITLE}</title><style>{STYLE}</style>",
        '<rect class="paper" width="100%" height="100%" rx="6"/>',
        f'<text x="{WIDTH // 2}" y="22" text-anchor="middle">{TITLE}</text>',
        f'<line x1="{peer}" x2="{peer}" y1="{TOP - 6}" y2="{bottom}"/>',
        f'<text class="peer" x="{peer}" y="{bottom + 16}" text-anchor="middle">the peer</text>',
    ]
    for index, bar in enumerate(bars):
        lines += row(bar, TOP + ROW_HEIGHT * index, scale)
    return "\n".join([*lines, "</svg>\n"])
