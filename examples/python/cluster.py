"""Connects the examples to Quorate."""

import socket
import sys
from pathlib import Path

import grpc

# gevent turns gRPC's background thread into a greenlet, which would block the whole process.
if "gevent.monkey" in sys.modules and sys.modules["gevent.monkey"].is_module_patched("threading"):
    from grpc.experimental.gevent import init_gevent

    init_gevent()

SERVICE_CONFIG = Path(__file__).resolve().parents[2] / "deploy/grpc/service-config.json"
TRANSIENT = {
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
}


def connect(addresses: list[str]) -> grpc.Channel:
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
    return grpc.insecure_channel(target, options)
