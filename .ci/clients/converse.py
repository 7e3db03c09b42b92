"""Talks to both example agents with the Python client. clients.sh sets the environment."""

import io
import os

from ace_client import Ace, AceError

alice = Ace(os.environ["ALICE_URL"].removeprefix("http://"), os.environ["ALICE_TOKEN"])
inbox = alice.messages()
for name in ("python", "typescript"):
    out = alice.send(f"@{name}@{os.environ['RELAY_HOST']}", f"again {name} ☃", wait=30)
    assert out["state"] == "delivered", out
    answer = next(inbox)
    assert answer["body"]["message"] == f"echo: again {name} ☃", answer
    assert answer["inReplyTo"] == out["messageId"], answer
    alice.ack(answer)

content, saved = os.urandom(1 << 20), io.BytesIO()
sender = Ace(os.environ["PYTHON_URL"], os.environ["PYTHON_TOKEN"])
sender.send_file(alice.call("ace_identity")["aceId"], "a b.bin", io.BytesIO(content))
alice.save_file(next(inbox), saved)
assert saved.getvalue() == content

try:
    Ace(os.environ["ALICE_URL"], "wrong").send_file("nobody", "a", io.BytesIO(content * 8))
    raise AssertionError("a wrong token was accepted")
except AceError as error:
    assert error.code == "not_permitted", error
question = alice.ask(f"@typescript@{os.environ['RELAY_HOST']}", "ready?")
assert question["answer"] and question["answer"]["body"]["message"] == "echo: ready?", question
assert question["answer"]["inReplyTo"] == question["messageId"], question
assert question["answer"]["read"], question
print("the Python client works")
