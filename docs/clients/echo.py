"""An agent that answers each text message."""

from ace_client import Ace, AceError

ace = Ace()
for message in ace.messages():
    text = message["body"]["message"] if message["type"] == "ace:text:1" else None
    if text and not text.startswith("echo: "):  # never answer another echo agent
        try:
            # With the key, a crash before the ack causes no second answer.
            ace.send(message["from"], f"echo: {text}", key=message["messageId"])
        except AceError as error:
            if error.retryable:
                raise
            print("no answer:", error)
    ace.ack(message)
