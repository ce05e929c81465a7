"""The backends of the recipes' proxies. Each port has its own response, and `/slow` waits for the file `finish`."""

import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

RESPONSES: dict[int, tuple[int, bytes]] = {9001: (200, b"one"), 9002: (200, b"two"), 9003: (503, b"sick")}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/slow":
            Path("started").write_text("yes")
            while not Path("finish").exists():
                time.sleep(0.1)
        status, body = RESPONSES[self.connection.getsockname()[1]]
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


for port in RESPONSES:
    Thread(target=ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever).start()
