#!/usr/bin/python3 -B
"""clang's static analyser finds no null pointer, undefined value, leak or use after free.

It follows the paths through each file of the product. lib/analyser.txt lists its false findings.
"""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatchcase
from pathlib import Path

from lib.house import BUILD, HOUSE, product_files, verdict

# The default is 225,000 steps for each function, which takes several times as long.
COMMAND = ["clang", "--analyze", "--analyzer-output", "text", "-std=gnu11", "-D_GNU_SOURCE",
           "-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000",
           "-iquote", ".", "-iquote", BUILD / "gen", "-fno-caret-diagnostics", '-DMQ_CONSOLE=""']
FINDING = re.compile(r"^(?:\./)?(\S+):(\d+):\d+: warning: .*\[(\S+)\]\n(?:.*: note: .*\n)*", re.M)
FALSE = re.findall(r"^[^#\n].*", (HOUSE / "lib/analyser.txt").read_text(), re.M)
MODELLED = ("base/error.c", "base/status.c")


def function_at(file, line):
    above = "\n".join(Path(file).read_text().splitlines()[:int(line)])
    return ["", *re.findall(r"^\w[^(\n]*?(\w+)\(", above, re.M)][-1]


def findings(file):
    model = [] if str(file) in MODELLED else ["-include", HOUSE / "lib/analyser.h"]
    clang = subprocess.run([*COMMAND, *model, file], capture_output=True, text=True)
    if clang.returncode != 0:
        return [f"{file}:1: the analyser failed\n{clang.stderr}"]
    keys = {f"{file} {function_at(found[1], found[2])} {found[3]}": found[0]
            for found in FINDING.finditer(clang.stderr)}
    return [f"{text}If this is false, add to lib/analyser.txt: {key}\n"
            for key, text in keys.items() if not any(fnmatchcase(key, line) for line in FALSE)]


files = product_files("*.c")
with ThreadPoolExecutor(os.cpu_count()) as pool:
    verdict([finding for some in pool.map(findings, files) for finding in some], files)
