"""A gRPC health server. Its arguments are a plaintext address and a TLS address, which uses key.pem and cert.pem."""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from grpc_health.v1 import health, health_pb2, health_pb2_grpc


class Servicer(health.HealthServicer):
    def Check(self, request: health_pb2.HealthCheckRequest, context: grpc.ServicerContext) -> health_pb2.HealthCheckResponse:
        if request.service == "hanging":
            cancelled = threading.Event()
            if context.add_callback(cancelled.set):
                cancelled.wait()
        return super().Check(request, context)


def main() -> None:
    servicer = Servicer()
    servicer.set("long" * 50, health_pb2.HealthCheckResponse.SERVING)
    servicer.set("stopped", health_pb2.HealthCheckResponse.NOT_SERVING)
    servicer.set("starting", health_pb2.HealthCheckResponse.UNKNOWN)
    server = grpc.server(ThreadPoolExecutor(16))
    health_pb2_grpc.add_HealthServicer_to_server(servicer, server)
    server.add_insecure_port(sys.argv[1])
    pair = (Path("key.pem").read_bytes(), Path("cert.pem").read_bytes())
    server.add_secure_port(sys.argv[2], grpc.ssl_server_credentials([pair]))
    server.start()
    server.wait_for_termination()


main()
