#!/usr/bin/python3 -IS
"""journalctl for test_queue_equal.py. It follows the file `journal` beside it, and ends after 4 s.

The cursor of line N is s=N. The file `journalctl.args` gets the arguments of each call.
"""
import os
import re
import sys

os.chdir(os.path.dirname(__file__))
arguments = " ".join(sys.argv[1:])
with open("journalctl.args", "a") as calls:
    print(arguments, file=calls)
cursor = re.search(r"--after-cursor=s=(\d+)", arguments)
first = int(cursor[1]) + 1 if cursor else 1
os.execv("/usr/bin/timeout", ["timeout", "4", "tail", "-n", f"+{first}", "-f", "journal"])
