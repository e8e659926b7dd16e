"""Types into `mocra shell` through a pseudo-terminal. Arguments: the mocra binary and a URL.

The page must have <h1>Größe</h1> and a paragraph with an escape character.
"""

import os
import pty
import select
import signal
import sys
import tempfile
import termios
import time

UP, LEFT, HOME, END_OF_INPUT = "\x1b[A", "\x1b[D", "\x01", "\x04"


def read_to_prompt(terminal: int, expected: str) -> None:
    screen = b""
    while not (expected.encode() in screen and screen.endswith(b"\n> ")):
        assert select.select([terminal], [], [], 30)[0], f"expected {expected!r}, got {screen!r}"
        screen += os.read(terminal, 4096)
    # The prompt appears before the editor takes over the terminal, which would swallow control keys.
    while termios.tcgetattr(terminal)[3] & termios.ICANON:
        time.sleep(0.01)


def session(state: str, steps: list[tuple[str, str]]) -> None:
    """Each step has the keys to type and the output to expect."""
    process, terminal = pty.fork()
    if process == 0:
        environment = os.environ | {"XDG_STATE_HOME": state, "TERM": "xterm", "LC_ALL": "C"}
        os.execve(sys.argv[1], [sys.argv[1], "shell", sys.argv[2], "--allow-private"], environment)
    read_to_prompt(terminal, "200")
    for keys, expected in steps:
        os.write(terminal, f"{keys}\r".encode())
        read_to_prompt(terminal, f"\n{expected}\r\n")
    os.write(terminal, END_OF_INPUT.encode())
    assert os.waitpid(process, 0)[1] == 0


signal.alarm(50)
with tempfile.TemporaryDirectory() as folder:
    session(
        folder,
        [
            (f"css:1{LEFT}h", "Größe"),
            (f"{UP}{HOME}html ", "<h1>Größe</h1>"),
            ("css:p", "\ufffd[2J"),
            ("suggest größe", "css:h1"),
        ],
    )
    session(folder, [(UP, "css:h1")])
    assert os.stat(f"{folder}/mocra").st_mode & 0o077 == 0
