// Written by "ace mcp config opencode --wake". It runs "ace mcp hook opencode" and gives
// each notice to the session that last had a prompt. Changes to this file are lost.
import { spawn } from "node:child_process";

/** @type {string[]} */
const command = null /* settings */;
const retryMs = 10_000;

/** @returns {Promise<void>} */
const pause = () => new Promise((resolve) => setTimeout(resolve, retryMs).unref());

/**
 * The watcher exits by itself once opencode has closed its output.
 * @returns {Promise<string>} the next notice, or "" if the watcher failed
 */
const nextNotice = () =>
  new Promise((resolve) => {
    let text = "";
    const watcher = spawn(command[0], command.slice(1), { stdio: ["ignore", "pipe", "ignore"] });
    watcher.stdout.on("data", (chunk) => (text += chunk));
    watcher.on("error", () => resolve(""));
    watcher.on("close", () => resolve(text.trim()));
  });

export const AceWake = async ({ client }) => {
  if (process.argv.slice(1, 3).includes("run")) return {}; // a one-shot run would lose the notice
  /** @type {{sessionID: string, agent?: string, model?: object} | undefined} */
  let last;

  /**
   * The prompt keeps the user's agent, so that a notice cannot leave plan mode.
   * @param {string} text
   * @returns {Promise<boolean>}
   */
  const prompt = (text) =>
    client.session
      .promptAsync({ path: { id: last.sessionID }, body: { agent: last.agent, model: last.model, parts: [{ type: "text", text }] } })
      .then((result) => !result.error, () => false);

  const watch = async () => {
    for (;;) {
      const text = await nextNotice();
      if (!text) await pause();
      while (text && !(await prompt(text))) await pause();
    }
  };

  return {
    "chat.message": async (input, output) => {
      const session = await client.session.get({ path: { id: input.sessionID } });
      if (session.data?.parentID) return; // a subagent
      const first = !last;
      last = { sessionID: input.sessionID, agent: output.message.agent, model: output.message.model };
      if (first) watch();
    },
  };
};
