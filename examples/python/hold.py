"""For each number on standard input, takes a lock and works for that many seconds.

Usage: python hold.py HOST:PORT...
"""

import os
import sys
import time

from cluster import connect
from lock import Lease, LockLost, lock
from quorate.v1.lock_pb2_grpc import LockServiceStub


def work(lease: Lease, seconds: float) -> None:
    report(f"working {lease.token}")
    try:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            lease.check()
            time.sleep(0.02)  # One step of real work, which would send lease.token with its writes.
    finally:
        report("stopped")


def report(event: str) -> None:
    print(f"{os.getpid()} {event}\n", end="", flush=True)


def main(addresses: list[str]) -> None:
    if not addresses or not all(":" in address for address in addresses):
        sys.exit("usage: python hold.py HOST:PORT...")
    locks = LockServiceStub(connect(addresses))
    for seconds in (float(word) for line in sys.stdin for word in line.split()):
        report("waiting")
        try:
            with lock(locks, "example", ttl=5) as lease:
                work(lease, seconds)
            report("done")
        except LockLost:
            report("lost")


if __name__ == "__main__":
    main(sys.argv[1:])
