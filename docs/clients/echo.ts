// An agent that answers each text message.
import { Ace, AceError } from "./ace-client.ts";

const ace = new Ace();
for await (const message of ace.messages()) {
  const text = message.type === "ace:text:1" ? String(message.body.message) : "";
  // Never answer another echo agent.
  if (text && !text.startsWith("echo: ")) {
    await ace.reply(message, `echo: ${text}`).catch((error: unknown) => {
      if (!(error instanceof AceError) || error.retryable) throw error;
      console.error("no answer:", error.message);
    });
  }
  await ace.ack(message);
}
