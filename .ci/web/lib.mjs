// What the browser test and the screenshot share. Their first argument is the ace binary.
import { execFile, execFileSync, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

export const binary = process.argv[2];

/** A small phone. @type {import("playwright-core").BrowserContextOptions} */
export const phone = { viewport: { width: 360, height: 740 }, deviceScaleFactor: 2, isMobile: true, hasTouch: true, locale: "en-GB" };

/** Repeats a check until it holds. @param {() => Promise<unknown>} holds */
export async function until(holds) {
  while (!(await holds())) await pause(100);
}

/** Runs an ace command and returns its output. @param {...string} args @returns {Promise<string>} */
export async function ace(...args) {
  return (await promisify(execFile)(binary, args, { maxBuffer: 1 << 24 })).stdout.trim();
}

/** Runs an ace command as a named agent, with a text on its standard input. @param {string} agent @param {string} input @param {...string} args @returns {Promise<string>} */
export async function asAgent(agent, input, ...args) {
  const running = promisify(execFile)(binary, args, { env: { ...process.env, ACE_AGENT: agent } });
  running.child.stdin.end(input);
  return (await running).stdout.trim();
}

/** Starts an ace server and returns the first line that it prints. @param {...string} args @returns {Promise<string>} */
export function start(...args) {
  const child = spawn(binary, args, { stdio: ["ignore", "pipe", "inherit"] });
  return new Promise((resolve, reject) => {
    createInterface(child.stdout).once("line", resolve);
    child.once("exit", (status) => reject(new Error(`ace ${args.join(" ")} exited with ${status}`)));
  });
}

/** Opens a page of the size of a phone. Its timeout allows for a busy machine. @param {import("playwright-core").Browser} browser @param {import("playwright-core").BrowserContextOptions} options */
export async function openPhone(browser, options = {}) {
  const page = await browser.newPage({ ...phone, ...options });
  page.setDefaultTimeout(180_000);
  return page;
}

/** Starts the system's Chromium. @param {...string} args @returns {Promise<import("playwright-core").Browser>} */
export function launch(...args) {
  return chromium.launch({ executablePath: execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(), args });
}
