"""An agent that answers each text message."""

from ace_client import Ace, AceError

ace = Ace()
for message in ace.messages():
    text = message["body"]["message"] if message["type"] == "ace:text:1" else None
    if text and not text.startswith("echo: "):  # never answer another echo agent
        try:
            ace.reply(message, f"echo: {text}")
        except AceError as error:
            if error.retryable:
                raise
            print("no answer:", error)
    ace.ack(message)
