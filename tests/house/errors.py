#!/usr/bin/python3 -B
"""A function of a header that returns `enum status` names its errors.

The comment is beside the prototype, above it, or at the start of its group. An empty line ends a
group. The first comment of the file will do too, if it names the function or speaks of "each
function". A comment may refer to another place: "the errors of disk_read()", "fails as ...".
ctl/client/ctl.h names the errors of all functions that take a struct ctl.
"""

import re
from pathlib import Path

from lib.house import product_files, verdict

STATUSES = re.findall(r"^ *X\((\w+),", Path("base/status.h").read_text(), re.M)
ERRORS = re.compile(rf"\b(STATUS_)?({'|'.join(s for s in STATUSES if s != 'OK')})\b"
                    r"|\b([Ee]rrors?|[Ff]ailures?|status) (of|as) \w|\b[Ff]ails? (as|like) \w"
                    r"|\bsame errors")
ALL_FUNCTIONS = r"(?i:each|every|all|the)( \w+)? functions?"
# These do not fail. A status is their result.
MAKE_A_STATUS = "error_set error_prefix status_from_errno refusal_status apply_refuse".split()
COMMENT = re.compile(r"/\*.*?\*/", re.S)
PROTOTYPE = re.compile(r"^(?:static inline )?enum status\s+(\w+)\([^;{]*[;{](?: *(/\*.*?\*/))?",
                       re.M | re.S)


def unwrapped(comment):
    return re.sub(r"\s*\n \*", "", comment)


def violations(file):
    text = file.read_text()
    comments = list(COMMENT.finditer(text))
    first = comments[0][0] if comments else ""
    for function in PROTOTYPE.finditer(text):
        name, start = function[1], function.start()
        if name in MAKE_A_STATUS or "(struct ctl *" in function[0]:
            continue
        group_start = text.rfind("\n\n", 0, start)
        group = [c[0] for c in comments
                 if group_start < c.start() < start and text[c.start() - 1] == "\n"]
        by_name = first if re.search(rf"\b({name}|{ALL_FUNCTIONS})\b", unwrapped(first)) else ""
        said = " ".join([function[2] or "", *group[:1], *group[-1:], by_name])
        if not ERRORS.search(unwrapped(said)):
            line = text.count("\n", 0, start) + 1
            yield f"{file}:{line}: {name}() does not name its errors"


files = product_files("*.h")
verdict([violation for file in files for violation in violations(file)], files)
