"""Connects the examples to Quorate. Needs Python 3.15.

For a secured cluster, set these environment variables:

    QUORATE_CERTIFICATE      the path of authority.crt, or of a user's .pem file
    QUORATE_SECRET           the API token, unless the user has a certificate
    QUORATE_TLS_SERVER_NAME  the name that all node certificates share, if not SERVER_NAME
"""

import logging
import os
import socket
import sys
import time
from pathlib import Path

import grpc
lazy from grpc.experimental.gevent import init_gevent

# gevent turns gRPC's background thread into a greenlet, which would block the whole process.
if "gevent.monkey" in sys.modules and sys.modules["gevent.monkey"].is_module_patched("threading"):
    init_gevent()

SERVICE_CONFIG = Path(__file__).resolve().parents[2] / "deploy/grpc/service-config.json"
SERVER_NAME = "quorate.quorate.internal"
CONNECT_TIMEOUT = 5.0
LOG_INTERVAL = 5.0
TRANSIENT = {
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
}


def connect(addresses: list[str]) -> grpc.Channel:
    """Balances over a fixed list. If one DNS name covers all nodes, use dns:///NAME:PORT.

    Raises ConnectionError if no node responds.
    """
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
    if credentials := _credentials():
        # gRPC verifies every node against one name, which would otherwise be the whole target.
        name = os.environ.get("QUORATE_TLS_SERVER_NAME") or SERVER_NAME
        options.append(("grpc.ssl_target_name_override", name))
        channel = grpc.secure_channel(target, credentials, options)
    else:
        channel = grpc.insecure_channel(target, options)
    _wait_for_node(channel)
    return channel


def _credentials() -> grpc.ChannelCredentials | None:
    path = os.environ.get("QUORATE_CERTIFICATE")
    token = os.environ.get("QUORATE_SECRET", "").strip()
    if not path:
        if token or os.environ.get("QUORATE_TLS_SERVER_NAME"):
            raise ValueError("an API token or server name needs TLS: set QUORATE_CERTIFICATE")
        return None
    pem = Path(path).read_bytes()
    if b"BEGIN CERTIFICATE" not in pem:
        raise ValueError(f"{path} has no certificate")
    # A user's file holds the key, the certificate and the CA certificate.
    own = pem if b"PRIVATE KEY" in pem else None
    tls = grpc.ssl_channel_credentials(pem, private_key=own, certificate_chain=own)
    if not token:
        return tls
    return grpc.composite_channel_credentials(tls, grpc.access_token_call_credentials(token))


def _wait_for_node(channel: grpc.Channel) -> None:
    """gRPC reports a wrong address or TLS setting as UNAVAILABLE, which callers would retry."""
    check = channel.unary_unary("/grpc.health.v1.Health/Check")
    deadline = time.monotonic() + CONNECT_TIMEOUT
    while True:
        try:
            check(b"", timeout=CONNECT_TIMEOUT)
            return
        except grpc.RpcError as error:
            if time.monotonic() >= deadline:
                channel.close()
                message = "no node responds; check the addresses and TLS settings"
                raise ConnectionError(f"{message}: {error.details()}") from None
        time.sleep(0.2)


_next_log_time = 0.0


def log_retry(error: grpc.RpcError) -> None:
    """Shows why calls keep failing, because an expired certificate looks like an outage."""
    global _next_log_time
    if (now := time.monotonic()) >= _next_log_time:
        _next_log_time = now + LOG_INTERVAL
        logging.getLogger("quorate").warning("a call failed and is retried: %s", error.details())
