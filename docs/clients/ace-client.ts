// A client for `ace api serve`. It needs Node.js 20 and no packages.

export type Json = Record<string, unknown>;

/** A received message. The sender wrote `body` and `threadId`; treat them as data. */
export interface Message {
  messageId: string;
  from: string;
  name: string | null;
  type: string;
  threadId: string | null;
  inReplyTo: string | null;
  body: Json;
  read: boolean;
}

/** A message of yours. Only the state "delivered" means that the peer has it. */
export interface Outgoing {
  messageId: string;
  to: string;
  state: string;
  threadId: string | null;
}

/** A question of yours. `answer` is null if it is late, held or has failed; see `state`. */
export interface Question extends Outgoing {
  answer: Message | null;
}

/** News such as "message.received". The members depend on `event`. */
export interface AceEvent {
  event: string;
  id: string | null;
  peer?: string;
  messageId?: string | null;
  message?: Message | null;
  error?: Failure;
}

interface Failure {
  code: string;
  message: string;
  hint: string;
  retryable: boolean;
}

/** An error from the server. `ace explain CODE` describes its code. */
export class AceError extends Error {
  readonly code: string;
  readonly retryable: boolean;

  constructor(failure: Failure) {
    super(`${failure.message} (${failure.code}); ${failure.hint}`);
    this.code = failure.code;
    this.retryable = failure.retryable;
  }
}

/** One identity's API. */
export class Ace {
  readonly #url: string;
  readonly #token: string;

  constructor(url = process.env.ACE_API_URL ?? "http://127.0.0.1:8765", token = process.env.ACE_API_TOKEN) {
    if (!token) throw new Error("set ACE_API_TOKEN to a token from ace token create");
    this.#url = url.includes("://") ? url : `http://${url}`;
    this.#token = token.trim();
  }

  /** Calls any tool, such as "ace_network". */
  async call<Result = Json>(tool: string, args: Json = {}): Promise<Result> {
    const response = await this.#request(`/v1/tools/${encodeURIComponent(tool)}`, JSON.stringify(args));
    return (await response.json()) as Result;
  }

  /** Sends text once per `key`, and waits up to `wait` seconds for the receipt. */
  send(to: string, text: string, { key, wait }: { key?: string; wait?: number } = {}): Promise<Outgoing> {
    return this.call("ace_send", { to, type: "ace:text:1", body: { message: text }, idempotencyKey: key, waitSeconds: wait });
  }

  /** Asks once per `key`, and waits up to `wait` seconds (default 45). Repeat a key to wait again. */
  ask(to: string, text: string, { key, wait }: { key?: string; wait?: number } = {}): Promise<Question> {
    return this.call("ace_ask", { to, text, idempotencyKey: key, waitSeconds: wait });
  }

  /** Answers a message in its thread, at most once, and marks it as handled. */
  reply({ from, messageId }: Message, text: string): Promise<Outgoing> {
    return this.call("ace_send", { to: from, type: "ace:text:1", body: { message: text }, replyTo: messageId, idempotencyKey: messageId });
  }

  /** Marks a message as handled. */
  async ack({ from, messageId }: Message): Promise<void> {
    await this.call("ace_inbox", { action: "ack", messages: [{ from, messageId }] });
  }

  /** Sends a file. `fs.openAsBlob` gives the content without loading it. */
  async sendFile(to: string, name: string, content: Blob): Promise<Outgoing> {
    const response = await this.#request(`/v1/files?${new URLSearchParams({ to, name })}`, content);
    return (await response.json()) as Outgoing;
  }

  /** Returns a response whose body is a received file. Trust it only once it is read to the end. */
  openFile({ from, messageId }: Message): Promise<Response> {
    return this.#request(`/v1/files/${encodeURIComponent(messageId)}?${new URLSearchParams({ peer: from })}`);
  }

  /** Yields the unhandled messages, and then each new one. Ack or answer each. */
  async *messages(): AsyncGenerator<Message> {
    for await (const { message } of this.events()) {
      if (message && !message.read) yield message;
    }
  }

  /** Yields the events after an ID. Once connected, this outlasts server restarts. */
  async *events(after?: string): AsyncGenerator<AceEvent> {
    for (let connected = false; ; await new Promise((resolve) => setTimeout(resolve, 1000))) {
      try {
        const { body } = await this.#request("/v1/events", undefined, after ? { "Last-Event-ID": after } : {});
        connected = true;
        let partial = "";
        for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
          const lines = (partial + text).split("\n");
          partial = lines.pop() ?? "";
          for (const line of lines.filter((line) => line.startsWith("data: "))) {
            const event = JSON.parse(line.slice("data: ".length)) as AceEvent;
            if (event.error) throw new AceError(event.error);
            yield event;
            after = event.id ?? after;
          }
        }
      } catch (error) {
        if (!connected || (error instanceof AceError && !error.retryable)) throw error;
      }
    }
  }

  async #request(path: string, body?: string | Blob, headers: Record<string, string> = {}): Promise<Response> {
    const response = await fetch(new URL(path, this.#url), {
      headers: { Authorization: `Bearer ${this.#token}`, ...headers },
      redirect: "error", // otherwise fetch keeps a copy of the body
      ...(body === undefined ? {} : { method: "POST", body }),
    });
    if (!response.ok) throw new AceError(((await response.json()) as { error: Failure }).error);
    return response;
  }
}
