// The page works without this script. It adds times in the browser's zone, drafts that survive
// a reload, and updates without one. It inserts only HTML that the server has escaped.

/** @typedef {{ id: string, savedAt: number, values: Record<string, string> }} Draft */

const draftPrefix = "draft:";
const draftLifetime = 30 * 86400_000;
const typedFields = "textarea[name], select, input:not([type=hidden])";
let draftsWork = true;

/** @param {string} selector @param {ParentNode} root @returns {HTMLElement[]} */
const all = (selector, root = document) => [...root.querySelectorAll(selector)];

/** Uses the storage, which a browser may refuse. @template T @param {(s: Storage) => T} use @returns {T | undefined} */
function stored(use) {
  try {
    return use(localStorage);
  } catch {
    draftsWork = false;
  }
}

/** @param {string} key @returns {Draft | undefined} */
const readDraft = (key) => stored((s) => JSON.parse(s.getItem(key)));

/** Makes the forms report which version of a draft they submit. @param {HTMLElement} box @param {string} id */
const setDraftID = (box, id) => all("[name=form]", box).forEach((field) => (field.value = id));

/** @param {Event} event */
function saveDraft({ target }) {
  const box = target.closest("[data-draft]");
  if (!box) return;
  const key = draftPrefix + box.dataset.draft;
  const draft = { id: crypto.randomUUID(), savedAt: Date.now(), values: readDraft(key)?.values ?? {} };
  for (const field of all(typedFields, target.form)) draft.values[field.name] = field.type === "checkbox" && !field.checked ? "" : field.value;
  if (draft.values.text === "") draft.values = {};
  setDraftID(box, draft.id);
  stored((s) => (Object.keys(draft.values).length ? s.setItem(key, JSON.stringify(draft)) : s.removeItem(key)));
}

/** @param {HTMLElement} box */
function restoreDraft(box) {
  const draft = readDraft(draftPrefix + box.dataset.draft);
  if (!draft) return;
  for (const field of all(typedFields, box)) {
    const value = draft.values[field.name];
    if (field.type === "checkbox") field.checked = value === field.value;
    else if (value !== undefined && value !== field.value) field.value = value;
    if (value) field.closest("details")?.setAttribute("open", "");
  }
  box.classList.toggle("corrected", "text" in draft.values);
  setDraftID(box, draft.id);
}

const composer = document.getElementById("write");
const composerDraft = () => composer && readDraft(draftPrefix + composer.dataset.draft);

/** Makes the draft answer the message whose Answer link was tapped. @param {Event} event */
function selectMessage({ target }) {
  const answers = target.closest("[data-answers]")?.dataset.answers;
  if (!answers) return;

  const box = composer.elements.answers;
  if (box?.value === answers) box.checked = true; // a link to the open page does not load it again

  const draft = composerDraft();
  if (!draft) return;
  draft.values.answers = answers;
  stored((s) => s.setItem(draftPrefix + composer.dataset.draft, JSON.stringify(draft)));
}

/** Loads the page that quotes what the draft answers, if this one quotes something else. */
function quoteDraftsMessage() {
  const answers = composerDraft()?.values.answers;
  const url = new URL(location.href);
  const isQuoted = answers === composer?.elements.answers?.value || answers === url.searchParams.get("answers");
  if (!answers || isQuoted || !document.body.dataset.changes) return;

  url.searchParams.set("answers", answers);
  location.replace(url);
}

/** Clears the box of a question that does not fit on one screen with the text field, unless the user has chosen it. */
function skipDistantQuestion() {
  const box = composer?.elements.answers;
  if (!box || box.dataset.touched || composer.elements.text.value || new URLSearchParams(location.search).has("answers")) return;

  const question = all("[data-answers]").find((link) => link.dataset.answers === box.value)?.closest("article");
  const distance = composer.elements.text.getBoundingClientRect().bottom - question?.getBoundingClientRect().bottom;
  if (distance > document.documentElement.clientHeight) box.checked = false;
}

/** @param {HTMLElement} parent @param {string} tag @param {string} className */
const addElement = (parent, tag, className) => parent.appendChild(Object.assign(document.createElement(tag), { className }));

const notices = addElement(all("main")[0], "div", "notices");
notices.setAttribute("aria-live", "polite");
const arrivalCue = addElement(notices, "button", "primary");
const connectionWarning = addElement(notices, "p", "warning");

/** Changes a text only if it differs, so that a screen reader does not repeat it. @param {HTMLElement} element @param {string} text */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** @param {HTMLElement} entry */
function isInView(entry) {
  const headerHeight = 48; // the author's name alone does not count
  const { top, bottom } = entry.getBoundingClientRect();
  return bottom > all("nav")[0].offsetHeight && top + headerHeight < visualViewport.offsetTop + visualViewport.height;
}

/** Marks the arrivals in view as seen, and shows a cue for the others. */
function trackArrivals() {
  if (document.hidden) return;

  const body = new URLSearchParams();
  for (const entry of all("[data-unseen]").filter(isInView)) {
    body.append("position", entry.dataset.unseen);
    delete entry.dataset.unseen;
  }
  // After a failure, the next update has these messages as unseen again.
  if (body.has("position")) fetch(document.body.dataset.seen, { method: "POST", body, keepalive: true }).catch(() => {});

  const unseen = all("[data-unseen]");
  if (!unseen.length) return setText(arrivalCue, "");
  const side = unseen[0].getBoundingClientRect().top < all("nav")[0].offsetHeight ? "above" : "below";
  setText(arrivalCue, `${unseen.length} new ${unseen.length === 1 ? "message" : "messages"} ${side}`);
}

/** Deletes the draft that the server has just accepted, and those that have expired. */
function deleteDrafts() {
  const accepted = new URLSearchParams(location.search).get("form");
  for (const key of stored(Object.keys) ?? []) {
    const draft = key.startsWith(draftPrefix) && readDraft(key);
    if (draft && (draft.id === accepted || draft.savedAt < Date.now() - draftLifetime)) localStorage.removeItem(key);
  }
}

/** @param {HTMLElement} time */
function localize(time) {
  const [at, now] = [new Date(time.dateTime), new Date()];
  const date = at.toDateString() === now.toDateString() ? {} : { day: "numeric", month: "short" };
  if (at.getFullYear() !== now.getFullYear()) date.year = "numeric";
  time.textContent = at.toLocaleString([], { ...date, hour: "2-digit", minute: "2-digit" });
}

/** Updates the children of a region by their keys, so that the others keep their state. @param {HTMLElement} region @param {HTMLElement} fresh */
function merge(region, fresh) {
  const keyed = (/** @type {HTMLElement} */ parent) => new Map(all(":scope > [data-key]", parent).map((e) => [e.dataset.key, e]));
  const [shown, next, mode] = [keyed(region), keyed(fresh), region.dataset.live];
  if (mode === "append") {
    // No decision may move under a finger. A card that is gone keeps its place, and a new one goes last.
    for (const [key, card] of shown) card.classList.toggle("gone", !next.has(key));
    for (const [key, card] of next) if (!shown.has(key)) region.append(card);
  } else if (![...next.keys()].some((key) => shown.has(key))) {
    if (region.dataset.version !== fresh.dataset.version) region.replaceWith(fresh);
  } else {
    let movedToOlderPage = "older" in fresh.dataset;
    for (const [key, entry] of shown) {
      if (next.has(key)) movedToOlderPage = false;
      else if (!movedToOlderPage) entry.remove();
    }
    let following = null;
    for (const [key, entry] of [...next].reverse()) {
      const old = shown.get(key);
      if (!old) region.insertBefore(entry, following);
      else if (old.dataset.version !== entry.dataset.version) old.replaceWith(entry);
      else if (entry.dataset.unseen) old.dataset.unseen = entry.dataset.unseen;
      else delete old.dataset.unseen;
      following = old?.isConnected ? old : entry;
    }
  }
}

/** @param {Document} fresh */
function update(fresh) {
  const menuHeight = all("nav")[0].offsetHeight;
  const field = composer?.elements.text;
  const [visible, before] = [composer?.getBoundingClientRect().top < innerHeight, field?.getBoundingClientRect().top];
  all("time", fresh).forEach(localize);
  all("[data-draft]", fresh).forEach(restoreDraft);
  for (const region of all("[data-live]")) {
    const next = fresh.getElementById(region.id);
    if (!next) continue;
    if (composer?.contains(region) && field.value) {
      // A text that is being written answers a later question only if its author ticks the box.
      if (region.querySelector("input")) continue;
      all("input", next).forEach((box) => (box.checked = false));
    }
    merge(region, next);
  }
  if (visible) scrollBy(0, field.getBoundingClientRect().top - before);
  if (all("nav")[0].offsetHeight !== menuHeight) document.getAnimations().forEach((guard) => (guard.currentTime = 0));
  document.body.dataset.changes = fresh.body.dataset.changes ?? document.body.dataset.changes;
  skipDistantQuestion();
  trackArrivals();
}

/** The server responds within 20 seconds, even if nothing has changed. */
const responseTimeout = 25_000;
let updatedAt = new Date();

function warnOfLostConnection() {
  const isToday = updatedAt.toDateString() === new Date().toDateString();
  const time = updatedAt.toLocaleString([], { dateStyle: isToday ? undefined : "medium", timeStyle: "short" });
  setText(connectionWarning, `No connection to ace web. This page was last updated at ${time}. Trying again…`);
}

/** Fetches a text. If the server stays silent, the page warns and connects again. @param {string} url @param {AbortSignal} signal */
async function fetchUpdate(url, signal) {
  const warning = setTimeout(warnOfLostConnection, responseTimeout);
  const retry = setTimeout(followWhileVisible, 2 * responseTimeout);
  try {
    const response = await fetch(url, { signal, headers: { "Ace-Update": "1" } });
    return await response.text();
  } finally {
    clearTimeout(warning);
    clearTimeout(retry);
  }
}

/** Updates the page after each change, until the signal is aborted. @param {AbortSignal} signal */
async function follow(signal) {
  for (let failures = 0; !signal.aborted; ) {
    try {
      const isCurrent = failures === 0 && !connectionWarning.textContent;
      if (isCurrent) await fetchUpdate(document.body.dataset.changes, signal);
      const fresh = new DOMParser().parseFromString(await fetchUpdate(location.href, signal), "text/html");
      if ("closed" in fresh.body.dataset && draftsWork) return location.reload();
      if (!fresh.body.dataset.changes) throw new Error("the response is not a page of this session");
      update(fresh);
      failures = 0;
      updatedAt = new Date();
      setText(connectionWarning, "");
    } catch {
      failures++;
      if (failures > 1 && !signal.aborted) warnOfLostConnection(); // leaving a page also fails one request
    }
    await new Promise((resume) => setTimeout(resume, 1000 * Math.min(2 ** failures, 10)));
  }
}

/** A hidden page makes no requests, so it marks nothing as seen. */
let following = new AbortController();
function followWhileVisible() {
  following.abort();
  following = new AbortController();
  if (document.body.dataset.changes && !document.hidden) follow(following.signal);
}

/** On loopback, a browser sends its cookie only to the session's secret path. Only this origin can read the stored one. */
async function findSession() {
  const { home, signedOut } = document.body.dataset;
  if (home) stored((s) => s.setItem("home", home));
  const known = signedOut !== undefined && stored((s) => s.getItem("home"));
  if (known && (await fetch(known, { method: "HEAD" })).status !== 401) location.replace(known);
}

let submittedAt = -Infinity;
addEventListener("submit", (event) => {
  if (event.timeStamp - submittedAt < 1000) event.preventDefault(); // a double tap
  else submittedAt = event.timeStamp;
});
addEventListener("input", saveDraft);
addEventListener("click", selectMessage);
addEventListener("scroll", trackArrivals);
addEventListener("online", followWhileVisible);
addEventListener("offline", followWhileVisible);
visualViewport.addEventListener("resize", trackArrivals);
composer?.addEventListener("change", ({ target }) => (target.dataset.touched = "true"));
arrivalCue.addEventListener("click", () => all("[data-unseen]")[0]?.scrollIntoView());
addEventListener("pageshow", ({ persisted }) => {
  // After Back, a browser fills in the old text, even if that has been sent.
  if (!draftsWork || !(persisted || performance.getEntriesByType("navigation")[0]?.type === "back_forward")) return;
  all("form[data-draft], [data-draft] form").forEach((form) => form.reset());
  all("[data-draft]").forEach(restoreDraft);
  quoteDraftsMessage();
});
document.addEventListener("visibilitychange", followWhileVisible);
deleteDrafts();
all("[data-draft]").forEach(restoreDraft);
all("time").forEach(localize);
quoteDraftsMessage();
skipDistantQuestion();
followWhileVisible();
findSession();
