"""Appends each word on standard input to a shared job list, counts it, and watches the list.

Usage: python jobs.py HOST:PORT...
"""

import random
import sys
import threading
import time

import grpc
from cluster import TRANSIENT, connect, log_retry
from quorate.v1 import key_value_pb2 as kv
from quorate.v1.key_value_pb2_grpc import KeyValueServiceStub

JOBS_KEY = "example/jobs"
COUNT_KEY = "example/count"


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
            log_retry(error)
        time.sleep(random.uniform(0, 0.2))


def report(line: str) -> None:
    # A single write keeps the lines of the two threads apart.
    print(line + "\n", end="", flush=True)


def main(addresses: list[str]) -> None:
    if not addresses or not all(":" in address for address in addresses):
        sys.exit("usage: python jobs.py HOST:PORT...")
    store = KeyValueServiceStub(connect(addresses))
    threading.Thread(target=watch, args=[store], daemon=True).start()
    for line in sys.stdin:
        for job in line.split():
            append_once(store, job)
            count(store)


if __name__ == "__main__":
    main(sys.argv[1:])
