"""Appends each word on standard input to a shared job list, counts it, and watches the list.

Usage: python jobs.py HOST:PORT...
"""

import random
import socket
import sys
import threading
import time
from pathlib import Path

import grpc
from quorate.v1 import key_value_pb2 as kv
from quorate.v1.key_value_pb2_grpc import KeyValueServiceStub

SERVICE_CONFIG = Path(__file__).resolve().parents[2] / "deploy/grpc/service-config.json"
JOBS_KEY = "example/jobs"
COUNT_KEY = "example/count"
TRANSIENT = {
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
}


def connect(addresses: list[str]) -> KeyValueServiceStub:
    """Balances over a fixed list. If one DNS name covers all nodes, use dns:///NAME:PORT."""
    pairs = (address.rsplit(":", 1) for address in addresses)
    target = "ipv4:" + ",".join(f"{socket.gethostbyname(host)}:{port}" for host, port in pairs)
    options = [
        ("grpc.service_config", SERVICE_CONFIG.read_text()),
        ("grpc.max_reconnect_backoff_ms", 2_000),
        # Without keepalive, a watch on a frozen or unplugged node waits forever.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        ("grpc.http2.ping_timeout_ms", 5_000),
        ("grpc.http2.max_pings_without_data", 0),
    ]
    return KeyValueServiceStub(grpc.insecure_channel(target, options))


def append_once(store: KeyValueServiceStub, job: str) -> None:
    """Appends with CAS. After a lost response, the next read shows whether the put was applied."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        try:
            current = store.Get(kv.GetRequest(text_key=JOBS_KEY))
            jobs = current.value.split()
            if job in jobs:
                return
            condition = {"if_version": current.version} if current.found else {"if_absent": True}
            request = kv.PutRequest(text_key=JOBS_KEY, value=" ".join([*jobs, job]), **condition)
            if store.Put(request).applied:
                return
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT:
                raise
            report(f"retry {job}: {error.details()}")
        time.sleep(random.uniform(0, 0.2))
    raise TimeoutError(f"could not confirm that {job} was appended")


def count(store: KeyValueServiceStub) -> None:
    """Increments at most once. A failed increment may have been applied, so it is not resent."""
    try:
        report(f"count {store.Increment(kv.IncrementRequest(text_key=COUNT_KEY)).value}")
    except grpc.RpcError as error:
        if error.code() not in TRANSIENT:
            raise
        report("count unknown")


def watch(store: KeyValueServiceStub) -> None:
    """Prints the list when it changes, and resumes on another node when the stream ends."""
    position = b""
    while True:
        request = kv.WatchRequest(text_key=JOBS_KEY, position=position, include_current=not position)
        try:
            for response in store.Watch(request):
                if response.restart:
                    report("watch restarted")  # Discard any cached state: a full copy follows.
                    position = b""
                for change in response.changes:
                    report(f"jobs {change.value}")
                if position or response.is_current:
                    position = response.position
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT:
                raise
        time.sleep(random.uniform(0, 0.2))


def report(line: str) -> None:
    # A single write keeps the lines of the two threads apart.
    print(line + "\n", end="", flush=True)


def main(addresses: list[str]) -> None:
    if not addresses or not all(":" in address for address in addresses):
        sys.exit("usage: python jobs.py HOST:PORT...")
    store = connect(addresses)
    threading.Thread(target=watch, args=[store], daemon=True).start()
    for line in sys.stdin:
        for job in line.split():
            append_once(store, job)
            count(store)


if __name__ == "__main__":
    main(sys.argv[1:])
