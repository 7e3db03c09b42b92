// Uses ace web as its owner does: in Chromium at the size of a phone, through nginx with TLS.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import axe from "axe-core";
import { ace, asAgent, launch, openPhone, phone, start, until } from "./lib.mjs";

/** @typedef {import("playwright-core").Page} Page */

const home = process.env.HOME;
const screenshots = process.argv[3];
const site = "https://ace.example:8443";
const asAnn = ["--as", "ann", "--config", `${home}/ann.toml`];
const markup = `<img src=x onerror="document.title='run'"><b>bold</b> & </blockquote><script>document.title='run'</script>`;

setTimeout(() => assert.fail("the test has not finished in ten minutes"), 600_000);

/** Starts nginx with its default proxy settings, which replace the Host header. */
async function startProxy() {
  const key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem";
  execFileSync("openssl", `req -x509 ${key} -out cert.pem -subj /CN=ace.example`.split(" "), { cwd: home, stdio: "ignore" });
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${home}/${kind};`);
  writeFileSync(`${home}/nginx.conf`, `daemon off; master_process off; user root root; pid ${home}/nginx.pid; events {}
    http { access_log off; ${temporary.join(" ")}
      server { listen 127.0.0.1:8443 ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem;
        location / { proxy_pass http://127.0.0.1:8766; } } }`);
  spawn("nginx", ["-e", "stderr", "-c", `${home}/nginx.conf`], { stdio: "inherit" });
  await until(() => {
    const socket = connect(8443, "127.0.0.1");
    return once(socket, "connect").then(() => socket.destroy(), () => false);
  });
}

/** Gives ann a room with bob, and one of everything that can wait for her. */
async function createTeam() {
  await start("relay", "serve", "--dev");
  for (const name of ["ann", "bob", "carol"]) {
    await ace("init", "--yes", "--name", name, "--handle", name, "--relay", "dev", "--contact", "open");
  }
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => ace("identity", "show", name, "--jq", ".ace_id")));
  writeFileSync(`${home}/page.html`, markup);
  const script = `bob connect ${ann}; ann pull; ann contact accept ${bob} --name bob; bob pull;
    ann room create team; ann room invite team bob; bob room accept team; ann pull; bob pull; ann pull;
    bob room create design; bob room invite design ${ann}; bob send ${ann} --file ${home}/page.html; ann pull`;
  for (const line of script.split(";")) await ace("--as", ...line.trim().split(" "));
  await ace("--as", "carol", "connect", ann, "--note", markup);
  await ace("--as", "bob", "send", "team", markup);
  await ace("--as", "ann", "pull");
  writeFileSync(`${home}/ann.toml`, `notify.url = "http://127.0.0.1:8080/topic"
    policy.rules = [{ by = "agent", do = "ask" }, { direction = "in", type = "ace-toolkit:file:1", do = "deny" }]`);
  await ace("--as", "bob", "send", ann, "--file", `${home}/page.html`);
}

/** Checks the layout and the accessibility of a page, light and dark. @param {Page} page @param {string} name */
async function inspect(page, name) {
  await page.waitForLoadState();
  assert.doesNotMatch(await page.title(), /^run/, `${name} has run a peer's script`);
  assert.equal(await page.locator("img:not([src*='/images/']), svg, main script, b").count(), 0, `${name} has a peer's markup`);
  await page.evaluate(() => document.querySelectorAll("details:not(.editor)").forEach((d) => (d.open = true)));
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), phone.viewport.width, `${name} is wider than the phone`);
  await page.evaluate(axe.source);
  await page.evaluate(() => scrollTo(0, 0));
  const grounds = new Set();
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({ colorScheme });
    grounds.add(await page.evaluate(() => getComputedStyle(document.body).backgroundColor));
    const { violations } = await page.evaluate(() => axe.run({ rules: { "target-size": { enabled: true } } }));
    assert.deepEqual(violations.map((v) => `${v.id}: ${v.nodes.map((n) => n.html)}`), [], `${name}, ${colorScheme}`);
    if (screenshots) await page.screenshot({ path: `${screenshots}/${name}-${colorScheme}.png`, fullPage: true, scale: "css" });
  }
  assert.equal(grounds.size, 2, `${name} does not follow the colour scheme`);
  console.log(`ok ${name}`);
}

/** Taps a link or a button, and waits for the next page. @param {Page} page @param {"link" | "button"} role @param {string | RegExp} name */
async function tap(page, role, name) {
  await Promise.all([page.waitForEvent("load"), page.getByRole(role, { name, exact: true }).last().tap()]);
}

/** Taps a button twice, as a thumb does. @param {Page} page @param {string} name @param {number} gap in milliseconds */
async function doubleTap(page, name, gap) {
  const button = page.getByRole("button", { name, exact: true }).first();
  await button.tap({ trial: true });
  const { x, y, width, height } = await button.boundingBox();
  await page.touchscreen.tap(x + width / 2, y + height / 2);
  await pause(gap);
  await page.touchscreen.tap(x + width / 2, y + height / 2);
}

/** Waits until bob has a post. @param {string} post */
function bobGets(post) {
  return until(async () => (await ace("--as", "bob", "room", "read", "team", "--jq", "..|strings")).includes(post));
}

/** Has ann's agent write a post that waits, and returns the address of its page. @param {string} post @param {...string} args */
async function hold(post, ...args) {
  return `${site}/held/${await asAgent("release", post, ...asAnn, "send", "team", ...(post ? ["-"] : args), "--jq", ".message_id")}`;
}

/** Signs in with the field of the page that has refused a visit. @param {Page} page */
async function pasteLink(page) {
  const link = await ace(...asAnn, "web", "link", "--jq", ".link");
  await page.getByLabel("Sign-in link").fill(link);
  await tap(page, "button", "Sign in");
  return link;
}

/** Follows the link of a notice in a browser that has no session yet. @param {Page} page */
async function signInFromNotice(page) {
  const notices = createServer(async (request, response) => (notices.emit("notice", await text(request)), response.end())).listen(8080, "127.0.0.1");
  const notice = once(notices, "notice");
  await start(...asAnn, "web", "--public-url", site);
  await hold("Release 2.4 is tagged.");
  const held = (await notice)[0].match(/https:\S+/)[0];
  assert.equal((await page.goto(held)).status(), 401, "the link of a notice grants nothing");
  await inspect(page, "signed-out");
  const link = await pasteLink(page);
  await page.getByText("Release 2.4 is tagged.").first().waitFor();
  const [cookie] = await page.context().cookies();
  assert.deepEqual([cookie.httpOnly, cookie.secure, cookie.sameSite], [true, true, "Lax"]);
  // The owner comes from another site, so this also checks that the cookie is sent from there.
  await page.goto(`data:text/html,<a href="${held}">notice</a>`);
  await tap(page, "link", "notice");
  await inspect(page, "held");
  const time = page.locator("time").first();
  assert.equal(await time.textContent(), new Date(await time.getAttribute("datetime")).toLocaleTimeString("en-GB", { timeZone: "Asia/Kathmandu", timeStyle: "short" }));
  await page.goto(link);
  await page.getByRole("heading", { name: "Waiting" }).waitFor();
}

/** Starts on the Waiting page. @param {Page} page */
async function decide(page) {
  const offer = "We accept 9000 EUR. שלום\u200f (v2) co\u00adoperate";
  await page.getByRole("button", { name: "Release" }).waitFor();
  await page.getByText("invites you to a room").waitFor();
  const place = () => page.getByRole("button", { name: "Accept" }).boundingBox();
  const [before, correction] = [await place(), await hold(offer)];
  await page.getByText("We accept 9000 EUR.").waitFor();
  assert.deepEqual(await place(), before, "a new card has moved a button");
  await inspect(page, "waiting");

  await doubleTap(page, "Approve", 300);
  await page.getByRole("status").getByText("Approved.").waitFor();
  await inspect(page, "decided");
  await bobGets("Release 2.4 is tagged.");
  assert.equal((await page.goto(correction)).status(), 200, "the second tap has decided the next message");
  const covered = await page.getByRole("button", { name: "Approve" }).evaluate((button) => {
    document.getAnimations().forEach((cover) => (cover.currentTime = 300));
    button.scrollIntoView({ block: "center" });
    const { x, y } = button.getBoundingClientRect();
    return document.elementFromPoint(x + 20, y + 20) !== button;
  });
  assert.ok(covered, "a button takes a tap while its page appears");

  const [editor, approve] = [page.getByLabel("Text to send"), page.getByRole("button", { name: "Approve", exact: true })];
  await page.locator("summary", { hasText: "Correct" }).tap();
  await editor.evaluate((field) => (field.focus(), field.setSelectionRange(14, 14)));
  await page.keyboard.press("Backspace");
  assert.equal(await approve.count(), 0, "a button approves the old text");
  await page.reload();
  assert.equal(await approve.count(), 0, "a button approves the old text after a reload");
  await inspect(page, "correction");
  await tap(page, "link", /^Waiting/);
  assert.equal(await approve.count(), 0, "Waiting approves the old text");
  await tap(page, "link", "Continue your correction");
  await tap(page, "button", "Approve with this text");
  await bobGets(offer.replace("9000", "900"));

  await tap(page, "link", "Back to Waiting");
  await page.getByLabel("Your name for this contact").fill("caro");
  await tap(page, "button", "Accept");
  await page.goto(`${site}/contacts`);
  await page.getByRole("link", { name: "caro" }).waitFor();
  await inspect(page, "contacts");
  await tap(page, "link", "bob");
}

/** Starts in the conversation with bob. @param {Page} page */
async function answerQuestion(page) {
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("link", { name: "Download" }).tap()]);
  assert.equal(readFileSync(await download.path(), "utf8"), markup);
  const asked = ace("--as", "bob", "ask", "team/ann", "May I deploy?");
  await page.getByRole("checkbox", { name: /May I deploy/, checked: true }).waitFor();
  await page.getByRole("textbox").fill("yes");
  await inspect(page, "contact");
  await tap(page, "button", "Send");
  assert.equal(await asked, "yes");

  await page.getByRole("textbox").fill("not yet");
  const askedLater = ace("--as", "bob", "ask", "team/ann", "And to production?");
  await page.getByRole("checkbox", { name: /And to production/, checked: false }).check();
  await tap(page, "button", "Send");
  assert.equal(await askedLater, "not yet");
}

/** @param {Page} page */
async function converse(page) {
  await tap(page, "link", /^Conversations/);
  await inspect(page, "conversations");
  await tap(page, "link", /^team/);
  assert.equal(await page.locator("blockquote").first().textContent(), markup);
  assert.doesNotMatch(await page.locator("main").innerText(), /\\u200f|\\xad|^You \d/m);
  const box = page.getByRole("textbox", { name: /^To / });
  const keepsDraft = async (/** @type {string} */ event) => assert.equal(await box.inputValue(), "Ship it.", `${event} has lost the draft`);
  await box.fill("Ship it.");
  await ace("--as", "bob", "send", "team", `The log:\n${"step ok\n".repeat(200)}the last line`);
  await page.getByText("Whole text").waitFor();
  assert.equal(await page.getByText("the last line").isVisible(), false, "a long post is not folded");
  await keepsDraft("a new post");
  await page.reload();
  await keepsDraft("a reload");
  await tap(page, "link", "Activity");
  await page.getByText("wrote to team").first().waitFor();
  await inspect(page, "activity");
  await page.goBack();
  await keepsDraft("Back");
  await tap(page, "link", /^Answer/);
  await keepsDraft("the Answer link");
  const answering = page.url();
  await page.route("**/with/**", (route) => route.abort(), { times: 1 });
  await tap(page, "button", "Send");
  await page.goto(answering);
  await keepsDraft("a failed Send");
  await ace(...asAnn, "web", "revoke", "--all");
  await page.getByRole("heading", { name: "You are not signed in" }).waitFor();
  await pasteLink(page);
  await keepsDraft("the end of the session");
  await box.focus();
  await page.keyboard.press("Tab");
  await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
  await page.reload();
  assert.equal(await page.locator("blockquote", { hasText: "Ship it." }).count(), 1);
  assert.equal(await box.inputValue(), "", "the draft has outlasted its message");
  await bobGets("Ship it.");
  if (screenshots) await page.screenshot({ path: `${screenshots}/folded.png`, fullPage: true, scale: "css" });
  await inspect(page, "room");

  // An idle page makes no request for seconds. One that updates itself in a loop makes one every second.
  let lastRequest = Date.now();
  page.on("request", () => (lastRequest = Date.now()));
  await until(async () => Date.now() - lastRequest > 2500);

  const token = await ace(...asAnn, "token", "create", "ci");
  await box.fill(token);
  await tap(page, "button", "Send");
  await page.getByText("an API token").waitFor();
  await inspect(page, "question");
  await tap(page, "button", "No");
  assert.equal(await box.inputValue(), token);
}

/** Checks what a page says about a message that is off screen, and about a lost connection. @param {Page} page */
async function stayCurrent(page) {
  await tap(page, "link", /^Conversations/);
  await tap(page, "link", /^team/);
  await page.evaluate(() => scrollTo(0, 0));
  await ace("--as", "bob", "send", "team", "Far below.");
  const cue = page.getByRole("button", { name: "1 new message below" });
  await cue.waitFor();

  const warning = page.getByText("No connection to ace web");
  await page.context().setOffline(true);
  await warning.waitFor();
  await inspect(page, "disconnected");
  await page.context().setOffline(false);
  await warning.waitFor({ state: "hidden" });

  const unread = page.getByRole("link", { name: "Conversations 1 new" });
  await unread.waitFor();
  await cue.tap();
  await cue.waitFor({ state: "hidden" });
  await unread.waitFor({ state: "hidden" });
}

/** @param {Page} page */
async function previewFiles(page) {
  await page.screenshot({ path: `${home}/screen.png` });
  await page.goto(await hold("", "--file", `${home}/screen.png`));
  assert.ok(await page.locator("img").evaluate((image) => image.naturalWidth > 0), "the held image is not shown");
  await inspect(page, "image");
  const shownHeight = () => page.locator("img").evaluate((image) => image.height * visualViewport.scale);
  const small = await shownHeight();
  await tap(page, "link", /Enlarge$/);
  assert.ok((await shownHeight()) > small, "the image is not enlarged");
  writeFileSync(`${home}/drawing.png`, `<svg xmlns="http://www.w3.org/2000/svg" onload="document.title='run'"/>`);
  const held = await hold("", "--file", `${home}/drawing.png`);
  await page.goto(held);
  assert.equal(await page.locator("img, svg").count(), 0);
  await page.getByText("<svg xmlns").waitFor();
  assert.equal((await page.goto(held.replace("held", "images"))).status(), 404);
}

/** @param {import("playwright-core").Browser} browser */
async function withoutScript(browser) {
  const page = await openPhone(browser, { ignoreHTTPSErrors: true, javaScriptEnabled: false });
  /** Playwright needs a script to wait for the cover of a button, so this uses the keyboard. @param {string} name */
  const press = (name) => Promise.all([page.waitForEvent("load"), page.getByRole("button", { name, exact: true }).press("Enter")]);
  await page.goto(await ace(...asAnn, "web", "link", "--jq", ".link"));
  await press("Sign in");
  await page.goto(await hold("Approved without a script."));
  await press("Approve");
  await bobGets("Approved without a script.");

  // Percent-encoded, the longest text would exceed the limit of nginx.
  const longest = "typo" + `${"äöü".repeat(10)}ä\n`.repeat(8191) + "ä".repeat(28);
  await page.goto(`${await hold(longest.replace("typo", "tpyo"))}?correct=1`);
  await page.getByLabel("Text to send").evaluate((field) => (field.value = field.value.replace("tpyo", "typo")));
  await press("Approve with this text");
  await page.getByRole("status").getByText("Approved.").waitFor();

  await page.goto(`${site}/conversations`);
  await tap(page, "link", /^bob/);
  await tap(page, "link", /^Answer/);
  await page.getByRole("textbox").fill("Answered without a script.");
  await press("Send");
  await bobGets(longest);
  await until(async () => (await ace("--as", "bob", "pull"), await ace("--as", "bob", "inbox", "list", "--json")).includes("Answered without a script."));
  console.log("ok without a script");
}

/** @param {import("playwright-core").Browser} browser */
async function throughProxy(browser) {
  const page = await openPhone(browser, { ignoreHTTPSErrors: true, timezoneId: "Asia/Kathmandu" });
  const faults = [];
  page.on("request", (r) => r.url().startsWith(site) || faults.push(r.url()));
  page.on("pageerror", (error) => faults.push(error.message));
  for (const step of [signInFromNotice, decide, answerQuestion, converse, stayCurrent, previewFiles]) await step(page);
  assert.deepEqual(faults, []);
  await page.close();
}

/** Checks that ace lock empties a page that is open. @param {import("playwright-core").Browser} browser */
async function lock(browser) {
  writeFileSync(`${home}/passphrase`, "a long enough passphrase", { mode: 0o600 });
  const withPassphrase = ["--passphrase-file", `${home}/passphrase`];
  await ace("init", "--yes", "--name", "dave", "--relay", "dev", ...withPassphrase);
  const refusal = await ace("--as", "dave", "lock").then(() => "", (error) => error.stderr);
  if (refusal) return console.log(`skipped ace lock, which needs the kernel keyring: ${refusal}`);
  const page = await openPhone(browser);
  await page.goto(await start("--as", "dave", "web", "--http", "127.0.0.1:0", ...withPassphrase));
  await tap(page, "button", "Sign in");
  await page.getByText("Nothing waits").waitFor();
  await ace("--as", "dave", "lock");
  await page.getByRole("heading", { name: "Your identity is locked" }).waitFor();
  await inspect(page, "locked");
}

/** Checks that a development server at another port cannot use a session. @param {import("playwright-core").Browser} browser @param {string} link */
async function onLoopback(browser, link) {
  const page = await openPhone(browser);
  await page.goto(link);
  await inspect(page, "sign-in");
  await doubleTap(page, "Sign in", 0);
  await page.getByRole("heading", { name: "Waiting" }).waitFor();
  await page.goto(link);
  await page.getByRole("heading", { name: "Waiting" }).waitFor();
  await inspect(page, "demo");
  const [waiting, form] = [page.url(), await page.locator("main form").first().evaluate((f) => `<form method=post action="${f.action}">${f.innerHTML}</form>`)];
  const cookies = [];
  const other = createServer((request, response) => {
    cookies.push(request.headers.cookie ?? "");
    response.setHeader("Content-Type", "text/html").end(form);
  });
  await once(other.listen(3000, "127.0.0.1"), "listening");
  await page.goto("http://127.0.0.1:3000/");
  await tap(page, "button", "Approve");
  await page.getByText("The form came from another site").waitFor();
  assert.equal(cookies.join(""), "");
  await page.goto(waiting);
  await page.getByText("To the room team").waitFor();
  await page.close();
}

const [browser, demo] = await Promise.all([launch("--host-resolver-rules=MAP ace.example 127.0.0.1"), start("demo", "--web"), startProxy(), createTeam()]);
await throughProxy(browser);
await withoutScript(browser);
await onLoopback(browser, demo);
await lock(browser);
await browser.close();
process.exit(0);
