"""Which programs of a test run with sanitizers. A sanitized one needs twice the processor time."""
from pathlib import Path
from random import Random

NODE, FEED, GUARD, CTL = "mailquorumd", "mailfeed", "mailguard", "clusterctl"
ALL = (NODE, FEED, GUARD, CTL)
# The mark `sanitized` replaces these. One story of each large area has it with ALL.
OF_AREA = {"cluster": (NODE, CTL), "core": (NODE,), "members": (NODE, CTL), "security": ALL,
           "recovery": (NODE, CTL), "watch": (NODE, CTL), "scale": (FEED, CTL),
           "mail": (FEED,), "copies": (FEED,), "shadows": (FEED,), "failover": (FEED, GUARD),
           "release": (FEED, GUARD)}
# These have the code of that program inside.
RELATIVES = {NODE: ("mq-replay", "next", "poisoned", "snapshot_install"),
             FEED: ("dsync_join", "dsync_joint")}


def draw(area: str, random: Random) -> tuple[str, ...]:
    """The tests of an area run much the same code, so one in three has sanitizers."""
    return OF_AREA.get(area, ALL) if random.randrange(3) == 0 else ()


def mix(directory: Path, plain: Path, sanitized: Path, programs: tuple[str, ...]) -> Path:
    """Returns a build in which only these programs have sanitizers."""
    if not programs or set(programs) == set(ALL):
        return sanitized if programs else plain
    names = {*programs, *(name for each in programs for name in RELATIVES.get(each, ()))}
    (directory / "bin").mkdir(parents=True)
    for path in (*plain.iterdir(), *plain.glob("bin/*")):
        if not path.name.startswith(("bin", "test_")):
            inner = path.relative_to(plain)
            (directory / inner).symlink_to((sanitized if path.name in names else plain) / inner)
    return directory
