// Written by "ace mcp config openclaw --wake". It runs "ace wait news" while the gateway runs,
// and gives each notice to the main session. Changes to this file are lost.
import { spawn } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";

/** @type {{command: string[], env: Record<string, string>}} */
const watcher = null /* settings */;
const retryMs = 10_000;

/**
 * The watcher also exits by itself once the gateway has closed its output.
 * @param {AbortSignal} signal
 * @returns {Promise<{notice: string, problem: string}>} the notice is "" if the watcher failed
 */
const nextNotice = (signal) =>
  new Promise((resolve) => {
    let notice = "";
    let problem = "";
    const [program, ...args] = watcher.command;
    const child = spawn(program, args, { env: { ...process.env, ...watcher.env }, stdio: ["ignore", "pipe", "pipe"], signal });
    child.stdout.on("data", (chunk) => (notice += chunk));
    child.stderr.on("data", (chunk) => (problem = (problem + chunk).slice(-1000)));
    child.on("error", (error) => (problem = error.message));
    child.on("close", () => resolve({ notice: notice.trim(), problem: problem.trim() }));
  });

/** @param {AbortSignal} signal */
const watch = async (api, signal) => {
  while (!signal.aborted) {
    const { notice, problem } = await nextNotice(signal);
    try {
      if (!notice) throw new Error(problem);
      api.runtime.system.enqueueSystemEvent(notice, { sessionKey: "main" });
      api.runtime.system.requestHeartbeat({ source: "hook", intent: "immediate", reason: "hook:wake" });
    } catch (error) {
      if (!signal.aborted) api.logger.warn(`ace cannot announce news: ${error.message}`);
      await pause(retryMs, undefined, { signal }).catch(() => {});
    }
  }
};

export default {
  id: "ace-wake",
  name: "ACE mailbox",
  register(api) {
    let stop = async () => {};
    api.registerService({
      id: "ace-wake",
      start() {
        const controller = new AbortController();
        const watching = watch(api, controller.signal);
        stop = () => (controller.abort(), watching);
      },
      stop: () => stop(),
    });
  },
};
