"""Moves money between accounts with transactions, exactly once even if a node fails.

Usage: python transfer.py HOST:PORT...

Each line of standard input is a transfer, such as "ada bob 30". A new account has 100.
"""

import random
import sys
import time
import uuid
from collections.abc import Iterator
from datetime import timedelta

import grpc
from cluster import TRANSIENT, connect, log_retry
from quorate.v1 import key_value_pb2 as kv
from quorate.v1.key_value_pb2_grpc import KeyValueServiceStub

OPENING_BALANCE = 100
RECEIPT_TTL = timedelta(hours=1)


def transfer(store: KeyValueServiceStub, source: str, target: str, amount: int) -> str:
    """Raises TimeoutError with the outcome if the cluster stays unavailable."""
    for _ in attempts("the transfer was not applied"):
        try:
            available, debit = read(store, source)
            balance, credit = read(store, target)
            if available < amount:
                # Without writes, a transaction confirms that both reads held at one instant.
                if store.Transact(kv.TransactRequest(steps=[debit, credit])).applied:
                    return f"refused: {source} has {available}, {target} has {balance}"
                continue
            debit.put.value = str(available - amount)
            credit.put.value = str(balance + amount)
            if commit(store, [debit, credit]):
                return f"moved: {source} has {debit.put.value}, {target} has {credit.put.value}"
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT:
                raise
            log_retry(error)


def read(store: KeyValueServiceStub, account: str) -> tuple[int, kv.TransactStep]:
    """Returns the balance, and a step whose condition is that the balance has not changed."""
    key = f"example/balance/{account}"
    current = store.Get(kv.GetRequest(text_key=key))
    if not current.found:
        return OPENING_BALANCE, kv.TransactStep(text_key=key, if_absent=True)
    return int(current.value), kv.TransactStep(text_key=key, if_version=current.version)


def commit(store: KeyValueServiceStub, steps: list[kv.TransactStep]) -> bool:
    """Returns whether the steps were applied. A receipt resolves an unknown outcome."""
    key = f"example/receipt/{uuid.uuid4()}"
    put = kv.TransactPut(value="applied", ttl=RECEIPT_TTL)
    receipt = kv.TransactStep(text_key=key, if_absent=True, put=put)
    sent_at = time.time()
    try:
        return store.Transact(kv.TransactRequest(steps=[*steps, receipt])).applied
    except grpc.RpcError:
        if has_applied(store, key, sent_at):
            return True
        raise


def has_applied(store: KeyValueServiceStub, receipt: str, sent_at: float) -> bool:
    """Cancels the transaction, unless it has created its receipt."""
    cancel = kv.PutRequest(text_key=receipt, value="cancelled", if_absent=True, ttl=RECEIPT_TTL)
    unknown = f"the transfer may have been applied: see {receipt}"
    for _ in attempts(unknown):
        try:
            response = store.Put(cancel)
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT:
                raise RuntimeError(unknown) from error
            log_retry(error)
            continue
        state = "cancelled" if response.applied else response.current.value
        if state != "applied" and time.time() - sent_at > RECEIPT_TTL.total_seconds() / 2:
            raise TimeoutError(unknown)  # The receipt may have expired while this process was paused.
        print(f"receipt: {state}", flush=True)
        return state == "applied"


def attempts(failure: str) -> Iterator[None]:
    """Paces a retry loop, and raises TimeoutError after 30 s."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        yield
        time.sleep(random.uniform(0, 0.2))
    raise TimeoutError(failure)


def main(addresses: list[str]) -> None:
    if not addresses or not all(":" in address for address in addresses):
        sys.exit("usage: python transfer.py HOST:PORT...")
    store = KeyValueServiceStub(connect(addresses))
    for line in sys.stdin:
        match line.split():
            case [source, target, amount] if source != target and amount.isdecimal():
                print(transfer(store, source, target, int(amount)), flush=True)
            case _:
                sys.exit(f"expected two different accounts and an amount, but got {line!r}")


if __name__ == "__main__":
    main(sys.argv[1:])
