// Two agents talk through a relay, driven by the official MCP client: alice over
// stdio, and bob over HTTP with a token. No step polls.
//
//   node agents.mjs ACE_BINARY
//
// A development relay must be running, and @modelcontextprotocol/sdk must be
// installed beside this file. The environment says where ace keeps its state.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';

const binary = process.argv[2];
const ace = (...args) => execFileSync(binary, args, { encoding: 'utf8' }).trim();
const taskType = (name) => `ace-toolkit:task:${name}:1`;
const waitSeconds = 50;

let passed = 0;
async function step(name, run) {
  console.log(name);
  await run();
  passed++;
}

class Agent {
  client = new Client({ name: 'ace-ci', version: '1' });

  async connect(transport) {
    await this.client.connect(transport);
    this.id = (await this.call('ace_identity')).aceId;
  }

  async call(name, args = {}) {
    const result = await this.client.callTool({ name, arguments: args });
    assert.ok(!result.isError, result.content[0].text);
    assert.deepEqual(JSON.parse(result.content[0].text), result.structuredContent);
    return result.structuredContent;
  }

  async errorCode(name, args) {
    const result = await this.client.callTool({ name, arguments: args });
    assert.ok(result.isError && result.structuredContent.error.hint, result.content[0].text);
    return result.structuredContent.error.code;
  }

  send(to, type, body, threadId) {
    return this.call('ace_send', { to: to.id, type, body, threadId });
  }

  async delivered({ messageId }) {
    assert.equal((await this.call('ace_outbox', { action: 'list', messageId, waitSeconds })).messages[0].state, 'delivered');
  }

  // receive waits for one message and marks it as read.
  async receive() {
    const { messages, untrusted } = await this.call('ace_inbox', { waitSeconds });
    assert.equal(messages.length, 1);
    assert.ok(untrusted.includes('messages[].body'));
    const { from, messageId } = messages[0];
    assert.equal((await this.call('ace_inbox', { action: 'ack', messages: [{ from, messageId }] })).unread, 0);
    return messages[0];
  }
}

for (const name of ['alice', 'bob']) ace('init', '--yes', '--quiet', '--name', name, '--relay', 'dev', '--contact', 'open', '--profiles', 'text,task,commerce');
mkdirSync(join(process.env.XDG_CONFIG_HOME, 'ace'), { recursive: true });
writeFileSync(
  join(process.env.XDG_CONFIG_HOME, 'ace', 'config.toml'),
  '[identities.bob.policy]\nrules = [{ type = "text", do = "ask" }, { type = "task.accept", do = "ask" }]\n',
  { mode: 0o600 },
);
const token = ace('--as', 'bob', 'token', 'create', 'agent', '--scope', 'read,send,admission');
const server = spawn(binary, ['--as', 'bob', 'mcp', '--http', '127.0.0.1:0', '--allow-admission'], { stdio: ['ignore', 'pipe', 'inherit'] });
const exited = once(server, 'exit');
const [alice, bob] = [new Agent(), new Agent()];
const aliceSettings = JSON.parse(ace('--as', 'alice', 'mcp', 'config')).mcpServers.ace;
let buyer;

try {
  await step('both agents connect', async () => {
    await alice.connect(new StdioClientTransport(aliceSettings));
    const { value: url } = await createInterface(server.stdout)[Symbol.asyncIterator]().next();
    await bob.connect(new StreamableHTTPClientTransport(new URL(url), { requestInit: { headers: { Authorization: `Bearer ${token}` } } }));
    for (const agent of [alice, bob]) {
      const list = await agent.client.listTools();
      assert.ok(Buffer.byteLength(JSON.stringify(list)) < 12_000);
      const names = list.tools.map((t) => t.name).sort();
      assert.deepEqual(names, ['ace_ask', 'ace_identity', 'ace_inbox', 'ace_network', 'ace_outbox', 'ace_rooms', 'ace_send', 'ace_threads']);
    }
  });

  await step('contact', async () => {
    await alice.call('ace_network', { action: 'connect', peer: bob.id, note: 'hello' });
    const [request] = (await bob.call('ace_network', { action: 'requests', waitSeconds })).requests;
    assert.deepEqual([request.from, request.note], [alice.id, 'hello']);
    await bob.call('ace_network', { action: 'accept', peer: alice.id });
    assert.equal((await alice.call('ace_network', { action: 'peers', peer: bob.id, waitSeconds })).peers[0].state, 'admitted');
  });

  await step('a message and its receipt', async () => {
    const message = await alice.send(bob, 'ace:text:1', { message: 'ping' });
    assert.deepEqual((await bob.receive()).body, { message: 'ping' });
    await alice.delivered(message);
  });

  await step('a message held until the owner approves', async () => {
    const message = await bob.send(alice, 'ace:text:1', { message: 'pong' });
    assert.equal(message.state, 'pending_approval');
    assert.equal(await bob.errorCode('ace_outbox', { action: 'retry', messageId: message.messageId }), 'not_permitted');
    assert.deepEqual((await alice.call('ace_inbox', { waitSeconds: 1 })).messages, []);
    ace('--as', 'bob', 'outbox', 'approve', message.messageId, '--yes');
    assert.deepEqual((await alice.receive()).body, { message: 'pong' });
    await bob.delivered(message);
  });

  await step('a task to its confirmation', async () => {
    const invite = await alice.send(bob, taskType('invite'), { title: 'Review', terms: 'by Monday' });
    const { threadId } = await bob.receive();
    await alice.delivered(invite);
    await alice.delivered(await alice.send(bob, taskType('proposal'), { terms: 'by Friday' }, threadId));
    const { version } = (await bob.receive()).body;
    assert.equal(await bob.errorCode('ace_send', { to: alice.id, type: taskType('reject'), body: { version: version - 1 }, threadId }), 'stale_version');

    const acceptance = await bob.send(alice, taskType('accept'), { version }, threadId);
    assert.equal(acceptance.state, 'pending_approval');
    ace('--as', 'bob', 'outbox', 'approve', acceptance.messageId, '--yes');
    assert.equal((await alice.receive()).type, taskType('accept'));
    await bob.delivered(acceptance);
    await alice.delivered(await alice.send(bob, taskType('confirm'), {}, threadId));
    for (const agent of [alice, bob]) {
      const [thread] = (await agent.call('ace_threads', { threadId, state: 'confirmed' })).threads;
      assert.deepEqual(thread.history.map((m) => m.type), ['invite', 'proposal', 'accept', 'confirm'].map(taskType));
    }
  });

  await step('a client is killed in a trade, and a new one finishes it', async () => {
    const { threadId } = await alice.call('ace_send', { to: bob.id, type: 'rfq', body: { need: 'a logo', maxPrice: '100', currency: 'USD' }, waitSeconds });
    await alice.client.close();
    const startBuyer = (...args) => {
      const script = fileURLToPath(new URL('buyer.mjs', import.meta.url));
      buyer = spawn(process.execPath, [script, JSON.stringify(aliceSettings), ...args], { detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
      return Promise.all([once(buyer, 'exit'), text(buyer.stdout)]);
    };
    const sell = async (state, type, body) => {
      assert.equal((await bob.call('ace_threads', { threadId, state, waitSeconds })).timedOut, false, state);
      const sent = await bob.call('ace_send', { to: alice.id, type, body, threadId, waitSeconds });
      // A message that overtakes the receipt for the buyer's own is rejected.
      if (sent.remoteCode === 'thread_busy') return sell(state, type, body);
      assert.equal(sent.state, 'delivered');
    };

    const first = startBuyer('accept');
    const second = first.then(() => startBuyer());
    await sell('requested', 'offer', { price: '9000', currency: 'USD' });
    await sell('offered', 'offer', { price: '80', currency: 'USD' });
    assert.deepEqual(await first, [[null, 'SIGKILL'], '']);
    await sell('accepted', 'invoice', { amount: '80', currency: 'USD', settlement: { method: 'stripe-link', url: 'https://pay.example/1' } });
    await sell('paid', 'deliver', { type: 'inline', content: 'the logo' });
    const [exit, calls] = await second;
    assert.deepEqual(exit, [0, null]);
    assert.ok(Number(calls) <= 40, `the buyer made ${calls} calls for five messages`);
    const [{ history }] = (await bob.call('ace_threads', { threadId, state: 'confirmed', waitSeconds })).threads;
    assert.deepEqual(history.map((m) => m.type.split(':')[2]), ['rfq', 'offer', 'offer', 'accept', 'invoice', 'payment', 'deliver', 'confirm']);
    assert.deepEqual([history[3].body.offerId, history[7].body.message], [history[2].messageId, 'got the logo']);
  });

  await step('revocation', async () => {
    ace('--as', 'bob', 'token', 'revoke', 'agent');
    await assert.rejects(bob.call('ace_identity'), { code: 401 });
  });
} finally {
  await Promise.all([alice.client.close(), bob.client.close()]);
  server.kill();
  buyer?.kill();
}
assert.deepEqual(await exited, [0, null]);
console.log(`${passed} passed, 0 failed`);
