"""The `mocra` command of the wheel."""

import os
import signal
import sys

BUNDLED = os.path.join(os.path.dirname(__file__), "_engine", "bin", "mocra")


def main() -> None:
    """Replaces this process with the binary, so that signals and the exit code are its own."""
    if not os.environ.get("MOCRA_PYTHON"):
        os.environ["MOCRA_PYTHON"] = sys.executable
    # Python ignores these, and exec would pass that on.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execv(BUNDLED, [BUNDLED, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"mocra: {BUNDLED} cannot be run ({error.strerror}): reinstall mocra-crawler")
