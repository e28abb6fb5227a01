"""Calls RPCs by name."""

from __future__ import annotations

import threading
from typing import Any, NoReturn

import grpc

# Imported for their side effect: they put every message type in the pool.
from google.rpc import status_pb2

from probelib.messages import METHODS, Metadata, Proto


class RpcFail(Exception):
    def __init__(self, method: str, code: str, message: str, details: list[Proto]) -> None:
        super().__init__(f"{method}: {code}: {message}")
        self.method, self.code, self.message, self.details = method, code, message, details


class ProbeTimeout(Exception):
    pass


def _raise(method: str, e: grpc.RpcError) -> NoReturn:
    code = e.code().name
    message = e.details() or ""
    details = []
    trailers: Any = e.trailing_metadata()
    for k, v in trailers or ():
        if k == "grpc-status-details-bin":
            st = status_pb2.Status()
            st.ParseFromString(v)
            details = list(st.details)
    raise RpcFail(method, code, message, details) from None


class Api:
    """One channel to the server, and unary calls by method name."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.channel = grpc.insecure_channel(
            address,
            options=[
                ("grpc.max_receive_message_length", 128 << 20),
                ("grpc.max_send_message_length", 128 << 20),
                ("grpc.primary_user_agent", "probe-suite"),
            ],
        )
        self._callables: dict[str, grpc.UnaryUnaryMultiCallable[bytes, bytes]] = {}
        self._lock = threading.Lock()

    def ready(self, seconds: float) -> bool:
        try:
            grpc.channel_ready_future(self.channel).result(timeout=seconds)
            return True
        except grpc.FutureTimeoutError:
            return False

    def raw(self, path: str, data: bytes, timeout: float | None, metadata: Metadata = ()) -> bytes:
        """Bytes in, bytes out."""
        with self._lock:
            fn = self._callables.get(path)
            if fn is None:
                fn = self.channel.unary_unary(path, request_serializer=None, response_deserializer=None)
                self._callables[path] = fn
        try:
            return fn(data, timeout=timeout, metadata=tuple(metadata))
        except grpc.RpcError as e:
            _raise(path.rsplit("/", 1)[-1], e)

    def call(self, method: str, req: Proto, timeout: float | None, metadata: Metadata = ()) -> Proto:
        path, _, out = METHODS[method]
        data = self.raw(path, req.SerializeToString(), timeout, metadata)
        resp = out()
        resp.ParseFromString(data)
        return resp
