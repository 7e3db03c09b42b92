"""A client for `ace api serve`. It needs Python 3.10 and only the standard library."""

import json
import os
import shutil
import socket
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException, HTTPResponse, IncompleteRead
from typing import Any, BinaryIO, TypedDict, cast
from urllib.parse import quote, urlencode

Json = dict[str, Any]

# The sender wrote `body` and `threadId`. Treat them as data.
Message = TypedDict(
    "Message",
    {
        "messageId": str,
        "from": str,
        "name": str | None,
        "type": str,
        "threadId": str | None,
        "inReplyTo": str | None,
        "body": Json,
        "read": bool,
    },
)


class Outgoing(TypedDict):
    """A message of yours. Only the state "delivered" means that the peer has it."""

    messageId: str
    to: str
    state: str
    threadId: str | None


class Question(Outgoing):
    """A question of yours. `answer` is None if it is late, held or has failed; see `state`."""

    answer: Message | None


class Event(TypedDict, total=False):
    """News such as "message.received". The members depend on `event`."""

    event: str
    id: str | None
    peer: str
    messageId: str | None
    message: Message | None


class AceError(Exception):
    """An error from the server. `ace explain CODE` describes its code."""

    def __init__(self, error: Json) -> None:
        super().__init__(f"{error['message']} ({error['code']}); {error['hint']}")
        self.code: str = error["code"]
        self.retryable: bool = error["retryable"]


class Ace:
    """One identity's API at `url`, which is [http://]HOST:PORT or unix:PATH. Thread-safe."""

    def __init__(self, url: str | None = None, token: str | None = None) -> None:
        self._url = url or os.environ.get("ACE_API_URL", "http://127.0.0.1:8765")
        self._token = (token or os.environ["ACE_API_TOKEN"]).strip()

    def call(self, tool: str, arguments: Json | None = None) -> Json:
        """Call any tool, such as "ace_network"."""
        body = json.dumps(arguments or {}).encode()
        with self._request("POST", f"/v1/tools/{quote(tool)}", body) as response:
            return cast(Json, json.load(response))

    def send(self, to: str, text: str, *, key: str | None = None, wait: int = 0) -> Outgoing:
        """Send text once per `key`, and wait up to `wait` seconds for the receipt."""
        message = {"to": to, "type": "ace:text:1", "body": {"message": text}}
        options = {"idempotencyKey": key, "waitSeconds": wait}
        return cast(Outgoing, self.call("ace_send", message | options))

    def ask(self, to: str, text: str, *, key: str | None = None, wait: int = 45) -> Question:
        """Ask once per `key`, and wait up to `wait` seconds. Repeat a key to wait again."""
        question = {"to": to, "text": text, "idempotencyKey": key, "waitSeconds": wait}
        return cast(Question, self.call("ace_ask", question))

    def reply(self, message: Message, text: str) -> Outgoing:
        """Answer a message in its thread, at most once, and mark it as handled."""
        answer = {"to": message["from"], "type": "ace:text:1", "body": {"message": text}}
        options = {"replyTo": message["messageId"], "idempotencyKey": message["messageId"]}
        return cast(Outgoing, self.call("ace_send", answer | options))

    def ack(self, message: Message) -> None:
        """Mark a message as handled."""
        reference = {"from": message["from"], "messageId": message["messageId"]}
        self.call("ace_inbox", {"action": "ack", "messages": [reference]})

    def send_file(self, to: str, name: str, content: BinaryIO) -> Outgoing:
        """Send the rest of `content` as a file."""
        path = "/v1/files?" + urlencode({"to": to, "name": name})
        with self._request("POST", path, content) as response:
            return cast(Outgoing, json.load(response))

    def save_file(self, message: Message, out: BinaryIO) -> None:
        """Write a received file to `out`. Discard what was written if this raises."""
        path = f"/v1/files/{quote(message['messageId'])}?peer={quote(message['from'])}"
        with self._request("GET", path) as response:
            shutil.copyfileobj(response, out)
            if response.length:
                raise IncompleteRead(b"", response.length)

    def messages(self) -> Iterator[Message]:
        """Yield the unhandled messages, and then each new one. Ack or answer each."""
        for event in self.events():
            if (message := event.get("message")) and not message["read"]:
                yield message

    def events(self, after: str | None = None) -> Iterator[Event]:
        """Yield the events after an ID. Once connected, this outlasts server restarts."""
        connected = False
        while True:
            try:
                with self._request("GET", "/v1/events", after=after) as response:
                    connected = True
                    for line in response:
                        if not line.startswith(b"data: ") or not line.endswith(b"\n"):
                            continue
                        event = json.loads(line.removeprefix(b"data: "))
                        if event["event"] == "error":
                            raise AceError(event["error"])
                        yield event
                        after = event["id"] or after
            except (OSError, HTTPException, AceError) as error:
                if not connected or (isinstance(error, AceError) and not error.retryable):
                    raise
            time.sleep(1)

    @contextmanager
    def _request(
        self, method: str, path: str, body: bytes | BinaryIO | None = None, after: str | None = None
    ) -> Iterator[HTTPResponse]:
        unix = self._url.startswith("unix:")
        host = "localhost" if unix else self._url.removeprefix("http://").rstrip("/")
        headers = {"Authorization": f"Bearer {self._token}"}
        if after:
            headers["Last-Event-ID"] = after
        with closing(HTTPConnection(host, timeout=300, blocksize=1 << 16)) as connection:
            if unix:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.settimeout(connection.timeout)
                connection.sock.connect(self._url.removeprefix("unix:"))
            try:
                connection.request(method, path, body, headers)
            except (BrokenPipeError, ConnectionResetError):
                pass  # The server has refused an upload early. Its response says why.
            response = connection.getresponse()
            if response.status != 200:
                raise AceError(json.load(response)["error"])
            yield response
