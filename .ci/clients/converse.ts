// Talks to both example agents with the TypeScript client and with a client generated from
// the OpenAPI document, and verifies a webhook. clients.sh sets the environment.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import createClient from "openapi-fetch";
import { Webhook } from "standardwebhooks";
import { Ace, AceError, type Message } from "./ace-client.ts";
import type { paths } from "./openapi.ts";

const env = process.env;
const handle = (name: string): string => `@${name}@${env.RELAY_HOST}`;
const alice = new Ace(env.ALICE_URL?.replace("http://", ""), env.ALICE_TOKEN);
const generated = createClient<paths>({ baseUrl: env.ALICE_URL, headers: { Authorization: `Bearer ${env.ALICE_TOKEN}` } });

async function connect(name: string): Promise<void> {
  const { data, error } = await generated.POST("/v1/tools/ace_network", { body: { action: "connect", peer: handle(name), waitSeconds: 30 } });
  assert.equal(data?.state, "admitted", error?.error.message);
}

async function nextMessage(): Promise<Message> {
  for await (const message of alice.messages()) {
    await alice.ack(message);
    return message;
  }
  throw new Error("the stream ended");
}

for (const name of ["python", "typescript"]) {
  await connect(name);
  assert.equal((await alice.send(handle(name), `hello ${name} ☃`, { wait: 30 })).state, "delivered");
  assert.equal((await nextMessage()).body.message, `echo: hello ${name} ☃`);
  const { messageId, answer } = await alice.ask(handle(name), "ready?");
  assert.deepEqual([answer?.body.message, answer?.inReplyTo, answer?.read], ["echo: ready?", messageId, true]);
}

const content = randomBytes(1 << 20);
const { data: identity } = await generated.POST("/v1/tools/ace_identity", { body: {} });
await new Ace(env.TYPESCRIPT_URL, env.TYPESCRIPT_TOKEN).sendFile(identity?.aceId ?? "", "a b.bin", new Blob([content]));
assert.ok(content.equals(Buffer.from(await (await alice.openFile(await nextMessage())).arrayBuffer())));
await assert.rejects(new Ace(env.ALICE_URL, "wrong").events().next(), AceError);

const receiver = createServer().listen(0, "127.0.0.1");
await once(receiver, "listening");
const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
const listener = spawn(env.ACE ?? "", ["--as", "webhook", "listen", "--once", "--timeout", "60s", "--webhook", url, "--webhook-secret-file", "secret"], { stdio: "ignore" });
const posted = once(receiver, "request");
await connect("webhook");
const { data: outgoing } = await generated.POST("/v1/tools/ace_send", { body: { to: handle("webhook"), type: "text", body: { message: "signed ☃" } } });
const [request, response] = (await posted) as [IncomingMessage, ServerResponse];
const payload = await text(request);
const headers = request.headers as Record<string, string>;
const verifier = new Webhook(readFileSync("secret", "utf8").trim());
assert.equal((verifier.verify(payload, headers) as { data: { message_id: string } }).data.message_id, outgoing?.messageId);
assert.throws(() => verifier.verify(payload.replace("signed", "forged"), headers));
response.end();
assert.deepEqual(await once(listener, "exit"), [0, null]);
receiver.close();
console.log("the TypeScript client, the generated client and the webhook work");
