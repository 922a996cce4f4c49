"""A machine that has burnt sends no RST and no FIN, and answers no SYN.

All machines of a lab share one loopback device. So nftables drops the packets of each address and
port that belonged to the burnt machine, until one of its programs starts again.
"""
import contextlib
import os
import re
import subprocess
from collections import defaultdict
from pathlib import Path

RESERVED_PORTS = Path("/proc/sys/net/ipv4/ip_local_reserved_ports")
SOCKET = re.compile(r"^(\S+) +\d+ +\d+ +([\d.]+):(\d+) +([\d.]+):(\S+) .*?pid=(\d+)", re.MULTILINE)
TABLE = """table ip burnt-{machine} {{
  set hosts {{ type ipv4_addr; }}
  set ports {{ type ipv4_addr . inet_service; }}
  set connections {{ type ipv4_addr . inet_service . ipv4_addr . inet_service; }}
  chain input {{
    type filter hook input priority 0
    tcp sport 24 tcp flags rst tcp sequence 0 accept  # the caller's own rule has sent it
    ip saddr @hosts drop
    ip daddr @hosts drop
    ip saddr . tcp sport @ports drop
    ip daddr . tcp dport @ports drop
    ip saddr . tcp sport . ip daddr . tcp dport @connections drop
    ip daddr . tcp dport . ip saddr . tcp sport @connections drop
  }}
}}
"""
# An end is (address,), (address, port), or that and the address and port of the peer. A connection
# needs all four, because Linux gives one local port to several connections.
End = tuple
SETS = {1: "hosts", 2: "ports", 4: "connections"}


class Fire:
    """It needs root, and a network namespace that only this lab uses."""

    def __init__(self) -> None:
        self._burnt: dict[str, set[End]] = {}

    def cut_off(self, machine: str, ends: set[End]) -> None:
        self._burnt.setdefault(machine, set()).update(ends)
        self._reserve_ports()
        _nft(TABLE.format(machine=machine) + "".join(
            f"add element ip burnt-{machine} {SETS[len(end)]} {{ {' . '.join(map(str, end))} }}\n"
            for end in ends))

    def connect(self, machine: str) -> None:
        if self._burnt.pop(machine, None) is not None:
            _nft(f"delete table ip burnt-{machine}\n")
            self._reserve_ports()

    def connect_all(self) -> None:
        """The next lab must not meet the rule of `mailfeed configure` either."""
        for machine in list(self._burnt):
            self.connect(machine)
        _nft("add table ip mailquorum\ndelete table ip mailquorum\n")

    def _reserve_ports(self) -> None:
        """Otherwise the kernel could give a dropped port to a connection of a living machine."""
        ports = {end[1] for ends in self._burnt.values() for end in ends if len(end) > 1}
        RESERVED_PORTS.write_text(",".join(map(str, ports)) + "\n")


def ends_by_process_group() -> dict[int, set[End]]:
    """Returns the end of each TCP socket."""
    found = defaultdict(set)
    listing = subprocess.check_output(["ss", "-4tanpH"], text=True)
    for state, host, port, peer, peer_port, pid in SOCKET.findall(listing):
        end = (host.replace("0.0.0.0", "127.0.0.1"), int(port))
        with contextlib.suppress(ProcessLookupError):
            found[os.getpgid(int(pid))].add(end if state == "LISTEN" else (*end, peer, peer_port))
    return found


def forget(ends: set[End]) -> None:
    """The kernel keeps the sockets of a killed process. They would send their FIN after a boot."""
    sources = " or\n".join("( src {}:{} and dst {}:{} )".format(*end) for end in ends if end[2:])
    if sources:  # ss reads at most 1 KB of each line
        subprocess.run(["ss", "-4tK", "-F", "-"], input=sources, text=True, check=True,
                       capture_output=True)


def _nft(script: str) -> None:
    subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True)
