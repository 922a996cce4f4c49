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
SOCKET = re.compile(r"^(?:\S+ +){3}([\d.]+):(\d+) .*?pid=(\d+)", re.MULTILINE)
TABLE = """add table ip burnt-{machine}
add set ip burnt-{machine} ends {{ type ipv4_addr . inet_service; }}
add set ip burnt-{machine} addresses {{ type ipv4_addr; }}
add chain ip burnt-{machine} input {{ type filter hook input priority 0; }}
add rule ip burnt-{machine} input ip saddr . tcp sport @ends drop
add rule ip burnt-{machine} input ip daddr . tcp dport @ends drop
add rule ip burnt-{machine} input ip saddr @addresses drop
add rule ip burnt-{machine} input ip daddr @addresses drop
"""

End = tuple[str, int]  # an address and a TCP port
ALL_PORTS = 0


class Fire:
    """It needs root, and a network namespace that only this lab uses."""

    def __init__(self) -> None:
        self._burnt: dict[str, set[End]] = {}

    def cut_off(self, machine: str, ends: set[End]) -> None:
        self._burnt.setdefault(machine, set()).update(ends)
        self._reserve_ports()
        elements = [f"addresses {{ {host} }}" if port == ALL_PORTS else
                    f"ends {{ {host} . {port} }}" for host, port in ends]
        _nft(TABLE.format(machine=machine)
             + "".join(f"add element ip burnt-{machine} {each}\n" for each in elements))

    def connect(self, machine: str) -> None:
        if self._burnt.pop(machine, None) is not None:
            _nft(f"delete table ip burnt-{machine}\n")
            self._reserve_ports()

    def connect_all(self) -> None:
        for machine in list(self._burnt):
            self.connect(machine)

    def _reserve_ports(self) -> None:
        """Otherwise the kernel could give a dropped port to a connection of a living machine."""
        ports = {port for ends in self._burnt.values() for _, port in ends} - {ALL_PORTS}
        RESERVED_PORTS.write_text(",".join(map(str, ports)) + "\n")


def ends_by_process_group() -> dict[int, set[End]]:
    """Returns the local end of each TCP socket."""
    found = defaultdict(set)
    for host, port, pid in SOCKET.findall(subprocess.check_output(["ss", "-4tanpH"], text=True)):
        with contextlib.suppress(ProcessLookupError):
            found[os.getpgid(int(pid))].add((host.replace("0.0.0.0", "127.0.0.1"), int(port)))
    return found


def forget(ends: set[End]) -> None:
    """The kernel keeps the sockets of a killed process. They would send their FIN after a boot."""
    if ends:
        sources = " or ".join(f"src {host}:{port}" for host, port in ends)
        subprocess.run(["ss", "-4tK", "-F", "-"], input=sources, text=True, check=True,
                       capture_output=True)


def _nft(script: str) -> None:
    subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True)
