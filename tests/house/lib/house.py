"""Shared code of the house tests in Python. They are called like those in shell: see house.bash."""

import os
import sys
from pathlib import Path

HOUSE = Path(__file__).resolve().parents[1]
SOURCE = Path(sys.argv[1]).resolve() if sys.argv[1:] else HOUSE.parents[1]
BUILD = Path(sys.argv[2]).resolve() if sys.argv[2:] else SOURCE / "build/gcc"
PRODUCT = "base proto storage raft node mailhost ctl".split()
os.chdir(SOURCE)


def product_files(pattern):
    return sorted(file for folder in PRODUCT for file in Path(folder).rglob(pattern))


def verdict(violations, files):
    for violation in violations:
        print(violation)
    print(f"house {Path(sys.argv[0]).stem}: {len(violations)} violations in {len(files)} files")
    sys.exit(1 if violations or not files else 0)
