#!/usr/bin/python3 -IS
"""postqueue for test_queue_equal.py. While a file `cut` lies beside it, most listings end early."""
import os
import random
import subprocess
import sys

CUT = os.path.join(os.path.dirname(__file__), "cut")
COMMAND = ["/usr/sbin/postqueue", *sys.argv[1:]]

if not os.path.exists(CUT) or random.randrange(3) == 0:
    os.execv(COMMAND[0], COMMAND)
listing = subprocess.run(COMMAND, stdout=subprocess.PIPE).stdout
with open(f"{CUT}s", "a") as cuts:
    cuts.write("x")
sys.stdout.buffer.write(listing[:len(listing) * random.randrange(100) // 100 + 1])
sys.stdout.flush()
if (code := random.randrange(3)) == 2:
    os.kill(os.getpid(), 9)
sys.exit(code)
