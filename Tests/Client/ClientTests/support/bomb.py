"""Writes the start of a gzip stream that expands to MIB mebibytes of zeros.

usage: bomb.py PATH MIB
"""

import sys
import zlib
from pathlib import Path

encoder = zlib.compressobj(9, wbits=31)
# A full flush makes a piece independent of those before it, so that it can be repeated.
first, piece = (encoder.compress(bytes(1 << 20)) + encoder.flush(zlib.Z_FULL_FLUSH) for _ in range(2))
Path(sys.argv[1]).write_bytes(first + piece * (int(sys.argv[2]) - 1))
