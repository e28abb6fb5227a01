"""Receives notifications, and verifies them with the library of Standard Webhooks. Refuses the first one.

Environment: SECRET. Prints READY with its address, then NOTIFIED or WRONG for each request.
"""

import itertools
import os
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from standardwebhooks.webhooks import Webhook, WebhookVerificationError

WEBHOOK = Webhook(os.environ["SECRET"])
REQUESTS = itertools.count()


def say(line: str) -> None:
    # One write, so that the lines of two threads do not mix.
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        length = int(self.headers["content-length"])
        body = self.rfile.read(length)
        if len(body) < length:
            return  # The sender was killed.
        self.send_response(self.take(body) if next(REQUESTS) else HTTPStatus.SERVICE_UNAVAILABLE)
        self.end_headers()

    def take(self, body: bytes) -> HTTPStatus:
        try:
            event = WEBHOOK.verify(body, dict(self.headers))
        except WebhookVerificationError as error:
            say(f"WRONG {error}: {dict(self.headers)} {body!r}")
            return HTTPStatus.UNAUTHORIZED
        data = event["data"]
        run = data["workflow"]
        words = (event["type"], data["namespace"], data["rule"], run["execution"]["workflowId"], run["status"])
        say("NOTIFIED " + " ".join(words))
        return HTTPStatus.NO_CONTENT

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    # A new leader sends all waiting notifications at once.
    request_queue_size = 256


if __name__ == "__main__":
    server = Server(("127.0.0.1", 0), Receiver)
    say(f"READY 127.0.0.1:{server.server_port}")
    server.serve_forever()
