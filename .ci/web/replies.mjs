// Tests what a reply answers. Each conversation runs in ace tui under tmux and in Chromium, both
// in a room and in private.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { ace, asAgent, binary, launch, openPhone, start, until } from "./lib.mjs";

// Bob asks and says. Ann does the rest. "sends A" checks that the composer quotes A and that bob
// gets an answer to A; "sends" alone checks that the text answers nothing.
const conversations = {
  "two open questions": "asks A, asks B, opens, types, sends B, types, sends A, types, sends",
  "a question in an open conversation": "says A, opens, asks B, sees B, types, sends B",
  "a question without a question mark": "requests A, opens, types, sends A, types, sends",
  "a selected message": "says A, asks B, opens, selects A, types, sends A",
  "a removed quote": "asks A, says B, opens, types, removes, opens, types, sends, types, sends A",
  "a question while ann types": "says A, opens, types, asks B, sees B, sends",
  "a draft": "asks A, opens, types, asks B, sees B, opens, types, sends A",
  "a reply that never left": "asks A, denies A, opens, types, sends A",
  "a question off screen": "asks A, floods, says B, opens, scrolls B, types, sends",
};

const config = `${process.env.HOME}/ann.toml`;
const asAnn = ["--as", "ann", "--config", config];
const tmux = (/** @type {string[]} */ ...args) => execFileSync("tmux", ["-u", "-S", `${process.env.HOME}/tmux`, ...args], { encoding: "utf8" });

/** Ann's actions in the TUI. */
function terminal() {
  const screen = () => tmux("capture-pane", "-p");
  const see = (/** @type {string} */ pattern) => until(async () => new RegExp(pattern).test(screen()));
  const press = (/** @type {string[]} */ ...keys) => tmux("send-keys", ...keys);
  const quote = () => screen().match(/│ answers \S+: (\w+)/)?.[1];
  tmux("new-session", "-d", "-x", "90", "-y", "30", ";", "set", "remain-on-exit", "on");
  return {
    name: "terminal",
    screen,
    quote,
    async open() {
      tmux("respawn-pane", "-k", binary, ...asAnn, "tui");
      await see("enter open");
      press("Enter");
      await see("esc back");
    },
    see: (text) => see(`[│┃] ${text}`),
    scroll: () => press("G"),
    async select(text) {
      press("G", "K");
      await see(`┃ ${text}`);
    },
    async type(text) {
      press("r", text);
      await see(`${text}[^]*draft saved`);
    },
    async remove() {
      press("C-r");
      await until(async () => !quote());
      await see("draft saved");
    },
    async send(text) {
      press("C-s");
      await see(`┃ \\w*${text}`);
    },
    close: () => tmux("kill-server"),
  };
}

/** Ann's actions on the page. @param {string} link */
async function browser(link) {
  const chromium = await launch();
  const page = await openPhone(chromium);
  const follow = (/** @type {import("playwright-core").Locator} */ control) => Promise.all([page.waitForEvent("load"), control.press("Enter")]);
  await page.goto(link);
  await follow(page.getByRole("button", { name: "Sign in" }));
  return {
    name: "browser",
    screen: () => page.locator("main").innerText(),
    quote: async () => (await page.locator(".choice:has(:checked) q").allTextContents())[0]?.match(/\w+/)[0],
    async open() {
      // An update can replace a link that has the focus, so this loads the links' addresses.
      for (const link of ["nav a[href$=conversations]", ".list a"]) await page.goto(await page.locator(link).first().evaluate((a) => a.href));
    },
    see: (text) => page.locator("blockquote", { hasText: text }).waitFor(),
    scroll: () => page.locator("textarea").scrollIntoViewIfNeeded(),
    select: (text) => follow(page.locator("article", { hasText: text }).locator("[data-answers]")),
    type: (text) => page.locator("textarea").fill(text),
    remove: () => page.locator(".choice input").tap(),
    send: () => follow(page.locator("#write button")),
    close: () => chromium.close(),
  };
}

/** Plays a conversation. @param {ReturnType<typeof terminal>} ann @param {string} to @param {string} script */
async function play(ann, to, script) {
  const unique = () => randomBytes(8).toString("hex");
  const messages = {};
  const open = new Set();
  let typed;

  async function write(label, ending, ...flags) {
    const text = label + unique();
    const id = await ace("--as", "bob", "send", to, text + ending, ...flags, "--wait", "--jq", ".message_id");
    messages[label] = { text, id };
  }

  const steps = {
    says: (label) => write(label, "."),
    async asks(label) {
      await (to === "team" ? write(label, "?") : write(label, "", "--thread", `ask:${unique()}`));
      open.add(label);
    },
    requests: (label) => (to === "team" ? write(label, " @ann") : steps.asks(label)),
    async floods() {
      for (const label of ["X", "Y"]) await write(label, "\nline".repeat(16));
    },
    async denies(label) {
      const held = await asAgent("helper", "no", ...asAnn, "reply", messages[label].id, "-", "--jq", ".message_id");
      await ace(...asAnn, "outbox", "deny", held, "--yes");
    },
    opens: () => ann.open(),
    sees: (label) => ann.see(messages[label].text),
    async scrolls(label) {
      await ann.scroll();
      await steps.sees(label);
    },
    selects: (label) => ann.select(messages[label].text),
    types: () => ann.type((typed = unique())),
    removes: () => ann.remove(),
    async sends(label) {
      assert.equal(await ann.quote(), messages[label]?.text, `the quote is wrong:\n${await ann.screen()}`);
      await ann.send(typed);

      let received;
      await until(async () => {
        await ace("--as", "bob", "pull");
        received = await ace("--as", "bob", "inbox", "list", "--limit", "1", "--json");
        return received.includes(typed);
      });
      assert.equal(received.match(/"in_reply_to": ?"([^"]+)"/)?.[1], messages[label]?.id);
      open.delete(label);
    },
  };

  for (const step of script.split(", ")) {
    const [verb, label] = step.split(" ");
    const timeout = setTimeout(async () => assert.fail(`"${step}" does not finish:\n${await ann.screen()}`), 120_000);
    await steps[verb](label);
    clearTimeout(timeout);
  }

  // The next conversation starts without open questions.
  for (const label of open) await ace(...asAnn, "reply", messages[label].id, "closed");
}

await start("relay", "serve", "--dev");
writeFileSync(config, `policy.rules = [{ by = "agent", do = "ask" }]`);
for (const name of ["ann", "bob"]) await ace("init", "--yes", "--name", name, "--relay", "dev");
await ace(...asAnn, "room", "create", "team", "--display-name", "ann");
const invitation = await ace(...asAnn, "room", "invite", "team", "--people", "1", "--no-wait", "--jq", ".link");
await ace("--as", "bob", "join", invitation, "--no-wait", "--display-name", "bob");
for (const name of ["ann", "bob", "ann", "bob"]) await ace("--as", name, "pull");
const signIn = await start(...asAnn, "web");

for (const frontEnd of [terminal, browser]) {
  const ann = await frontEnd(signIn);
  for (const to of ["team", "team/ann"]) {
    for (const [name, script] of Object.entries(conversations)) {
      await play(ann, to, script);
      console.log(`ok ${ann.name}, ${to}: ${name}`);
    }
  }
  await ann.close();
}
process.exit(0);
