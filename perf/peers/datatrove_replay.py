"""Writes the main text of each page in an archive to rows.jsonl: datatrove_replay.py FILE."""

import importlib
import sys
from pathlib import Path

# Only the benchmark's own environment has these, so the type checker cannot import them.
executor = importlib.import_module("datatrove.executor")
extractors = importlib.import_module("datatrove.pipeline.extractors")
readers = importlib.import_module("datatrove.pipeline.readers")
writers = importlib.import_module("datatrove.pipeline.writers")


def main(archive: Path) -> None:
    pipeline = [
        readers.WarcReader(str(archive.parent), glob_pattern=archive.name),
        # The default of 1 s would drop the largest pages, which mocra converts.
        extractors.Trafilatura(timeout=60),
        writers.JsonlWriter(".", output_filename="rows.jsonl", compression=None),
    ]
    executor.LocalPipelineExecutor(pipeline, tasks=1, workers=1, logging_dir="logs").run()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
