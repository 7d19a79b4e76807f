"""A distributed lock on Quorate's LockService."""

import random
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta

import grpc
from cluster import TRANSIENT, log_retry
from quorate.v1 import lock_pb2 as pb
from quorate.v1.lock_pb2_grpc import LockServiceStub

# Short, so that a renewal that reaches a frozen node leaves time to try another.
CALL_TIMEOUT = 1.0
# A grant that is lost with its node blocks the lock this long.
FIRST_TTL = timedelta(seconds=5)
# A waiter keeps its place in the queue for a second.
BACKOFF_MAX = 0.8
RELEASE_TRIES = 5


class LockLost(Exception):
    """The lease ran out, so another process may hold the lock."""


class Lease:
    """A held lock. Send `token`, the fencing token, with every write that the lock protects."""

    def __init__(self, locks: LockServiceStub, grant: pb.AcquireResponse, sent: float):
        self.token = grant.token
        self._locks = locks
        self._id = grant.lease
        self._valid_until = sent + grant.valid_for.ToTimedelta().total_seconds()  # 0 if unset

    def check(self) -> None:
        """Raises LockLost if the work must stop. Reads the clock, so it is correct after a freeze."""
        if self._remaining() <= 0:
            raise LockLost

    def _remaining(self) -> float:
        return self._valid_until - time.monotonic()

    def _renew(self, deadline: float) -> bool:
        """Retries until a node responds or the deadline passes. Each try goes to the next node."""
        while (sent := time.monotonic()) < deadline:
            try:
                response = self._locks.Renew(pb.RenewRequest(lease=self._id), timeout=CALL_TIMEOUT)
            except grpc.RpcError as error:
                log_retry(error)
                time.sleep(0.05)
                continue
            if time.monotonic() < deadline:  # A late response must not revive a lost lease.
                self._valid_until = sent + response.valid_for.ToTimedelta().total_seconds()
                return response.held
        return False

    def _keep_renewed(self, done: threading.Event) -> None:
        while not done.wait(self._remaining() / 3) and self._renew(self._valid_until):
            pass

    def _release(self) -> None:
        """Retries a few times, because the next waiter would otherwise wait for the whole TTL."""
        for _ in range(RELEASE_TRIES):
            with suppress(grpc.RpcError):
                self._locks.Release(pb.ReleaseRequest(lease=self._id), timeout=CALL_TIMEOUT)
                return


@contextmanager
def lock(locks: LockServiceStub, name: str, ttl: float = 30) -> Iterator[Lease]:
    """Waits for a lock and renews it while the block runs. Call `check()` before each step of work.

    Raises LockLost if the lease ran out before the block ended. `ttl` is in seconds.
    """
    lease = _acquire(locks, name, ttl)
    done = threading.Event()
    try:
        threading.Thread(target=lease._keep_renewed, args=[done], daemon=True).start()
        yield lease
        lease.check()
    finally:
        done.set()
        lease._release()


def _acquire(locks: LockServiceStub, name: str, ttl: float) -> Lease:
    # Retries send the same waiter_id, which keeps their place in the queue.
    request = pb.AcquireRequest(
        name=name, ttl=timedelta(seconds=ttl), first_ttl=FIRST_TTL, waiter_id=uuid.uuid4().hex
    )
    backoff = 0.1
    while True:
        sent = time.monotonic()
        try:
            lease = Lease(locks, next(locks.Acquire(request)), sent)
            # After a long wait, too little of valid_for may be left to retry the first renewal.
            if lease._remaining() > 2 * CALL_TIMEOUT or lease._renew(time.monotonic() + ttl):
                return lease
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT:
                raise
            log_retry(error)
        # Without backoff, the retries of many refused waiters would delay the holder's calls.
        time.sleep(random.uniform(backoff / 2, backoff))
        backoff = min(2 * backoff, BACKOFF_MAX)
