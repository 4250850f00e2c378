// What all pages share: requests, toasts, forms, dialogs, menus and the theme.
import { patch } from "./patch.js";
import "./time.js";

const toastTime = 6000;
const refreshSeconds = 2;

// request is fetch, but it throws an Error for people unless the status is a success.
export async function request(url, init = {}) {
  let response;
  try {
    response = await fetch(url, init);
  } catch (error) {
    throw error.name === "AbortError" ? error : new Error("The console does not respond. Check that its server runs.");
  }
  if (response.ok) return response;
  if (response.status === 401) {
    location.assign("/signin?" + new URLSearchParams({ ended: 1, next: location.pathname + location.search }));
  }
  const text = await response.text();
  const problem = isJSON(response) ? JSON.parse(text) : { error: text || response.statusText };
  const id = problem.request_id && `Request ${problem.request_id}.`;
  throw Object.assign(new Error([problem.error, problem.next, id].filter(Boolean).join(" ")), { status: response.status });
}

const isJSON = (response) => response.headers.get("Content-Type")?.startsWith("application/json");
const parsePage = async (response) => new DOMParser().parseFromString(await response.text(), "text/html");

export function formatBytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; n >= 1024 && unit < units.length - 1; unit++) n /= 1024;
  return `${n.toFixed(unit > 0 && n < 10 ? 1 : 0)} ${units[unit]}`;
}

// makeNotice shows what is between backticks as code.
function makeNotice(text, kind) {
  const span = document.createElement("span");
  const parts = text.split("`");
  for (const [i, part] of (parts.length % 2 ? parts : [text]).entries()) {
    span.append(i % 2 ? Object.assign(document.createElement("code"), { textContent: part }) : part);
  }
  const notice = Object.assign(document.createElement("p"), { className: `notice ${kind}` });
  notice.append(span);
  return notice;
}

export function toast(text, kind = "ok") {
  const notice = makeNotice(text, kind);
  document.getElementById("toasts").append(notice);
  notice.addEventListener("click", () => notice.remove());
  setTimeout(() => notice.remove(), kind === "ok" ? toastTime : 3 * toastTime);
}

// showAlert reports a failure that had no page of its own, such as that of a download.
function showAlert(page) {
  const text = page.getElementById("toasts")?.dataset.alert;
  if (text) toast(text, "bad");
}

// Live parts.

let refreshes = 0;
// showsResult is set while the page is the result of a form, which its address does not give again.
let showsResult = false;

// refresh brings the elements with data-live up to date.
export async function refresh() {
  if (showsResult) return;
  const mine = ++refreshes;
  const offline = document.getElementById("offline");
  try {
    const fresh = await parsePage(await request(location.href, { headers: { "Ashlar-Refresh": "1" } }));
    showAlert(fresh);
    if (mine !== refreshes || showsResult) return;
    for (const part of document.querySelectorAll("[data-live]")) {
      const next = fresh.getElementById(part.id);
      if (next) patch(part, next);
    }
    offline.hidden = true;
    document.dispatchEvent(new Event("refreshed"));
  } catch (error) {
    Object.assign(offline, { hidden: false, textContent: "Not up to date", title: error.message });
  }
}

async function stayLive() {
  for (;;) {
    const periods = [...document.querySelectorAll("[data-live]")].map((part) => Number(part.dataset.live || refreshSeconds)).filter(Boolean);
    await new Promise((resolve) => setTimeout(resolve, 1000 * (periods.length ? Math.min(...periods) : refreshSeconds)));
    if (periods.length && !document.hidden) await refresh();
  }
}

// Forms. They are sent from here, so that an error leaves the input in place.

function goTo(address) {
  const target = new URL(address, location.href);
  if (target.pathname + target.search !== location.pathname + location.search) return location.assign(target);
  history.replaceState(null, "", target);
  location.reload();
}

function showResult(page) {
  showsResult = true;
  showAlert(page);
  for (const link of page.querySelectorAll("link[rel=stylesheet]")) {
    if (!document.querySelector(`link[href="${link.getAttribute("href")}"]`)) document.head.append(link);
  }
  for (const script of page.querySelectorAll("script[src]")) import(script.getAttribute("src"));
  document.title = page.title;
  document.querySelector("main").replaceWith(page.querySelector("main"));
  const target = document.querySelector("main [autofocus]");
  if (!target) scrollTo(0, 0);
  (target ?? document.querySelector("main")).focus({ preventScroll: !target });
}

function showFormError(form, text) {
  if (form.closest(".menu, td") || !form.checkVisibility?.()) return toast(text, "bad");
  const notice = makeNotice(text, "bad form-error");
  notice.role = "alert";
  const buttons = form.querySelector(":scope > .buttons, :scope > footer, :scope > button");
  buttons ? buttons.before(notice) : form.append(notice);
  notice.scrollIntoView({ block: "nearest" });
}

document.addEventListener("submit", async (event) => {
  const form = event.target;
  // Attributes, because a field named action or method would hide the property.
  const method = event.submitter?.getAttribute("formmethod") ?? form.getAttribute("method");
  if (event.defaultPrevented || method !== "post") return;
  if (event.submitter?.hasAttribute("data-download")) return closeMenus(); // fetch would keep the whole file in memory
  event.preventDefault();
  if (form.ariaBusy === "true") return;
  const action = event.submitter?.getAttribute("formaction") ?? form.getAttribute("action") ?? location.href;
  form.ariaBusy = "true";
  form.querySelector(".form-error")?.remove();
  try {
    const response = await request(action, { method: "POST", body: new URLSearchParams(new FormData(form, event.submitter)) });
    isJSON(response) ? goTo((await response.json()).location) : showResult(await parsePage(response));
  } catch (error) {
    showFormError(form, error.message);
  } finally {
    form.ariaBusy = null;
  }
});

// Dialogs, menus, copying and the theme.

function openDialog(id, { action, subject } = {}) {
  const dialog = document.getElementById(id);
  if (!(dialog instanceof HTMLDialogElement)) return;
  // Rows share a dialog, so nothing may stay from its last use.
  const form = dialog.querySelector("form");
  form?.reset();
  if (action) form.setAttribute("action", action);
  for (const place of dialog.querySelectorAll("[data-subject]")) {
    place.ownSubject ??= place.textContent;
    place.textContent = subject ?? place.ownSubject;
  }
  dialog.querySelector(".form-error")?.remove();
  dialog.showModal();
}

async function copy(source) {
  try {
    await navigator.clipboard.writeText(source.textContent);
    toast("Copied");
  } catch {
    getSelection().selectAllChildren(source); // plain HTTP has no clipboard
    toast("The text is selected. Copy it with the keyboard.", "info");
  }
}

function switchTheme() {
  const root = document.documentElement;
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  root.dataset.theme = (root.dataset.theme || system) === "dark" ? "light" : "dark";
  document.cookie = `ashlar-theme=${root.dataset.theme}; path=/; samesite=lax; max-age=${root.dataset.theme === system ? 0 : 365 * 86400}`;
}

function closeMenus(except) {
  for (const menu of document.querySelectorAll("details.menu[open]")) {
    if (menu === except) continue;
    if (menu.contains(document.activeElement)) menu.querySelector("summary").focus();
    menu.open = false;
  }
}

// placeMenu fixes a menu to the window, because a table that scrolls would cut it off.
function placeMenu(menu) {
  const button = menu.querySelector("summary").getBoundingClientRect();
  const list = menu.querySelector(":scope > div");
  const fitsBelow = button.bottom + list.offsetHeight + 8 < innerHeight;
  list.style.top = `${fitsBelow ? button.bottom + 4 : Math.max(4, button.top - list.offsetHeight - 4)}px`;
  list.style.left = `${Math.max(4, button.right - list.offsetWidth)}px`;
}

document.addEventListener("click", (event) => {
  const clicked = (selector) => event.target.closest(selector);
  const opener = clicked("[data-open]");
  closeMenus(opener ? null : clicked("details.menu"));
  if (opener) openDialog(opener.dataset.open, opener.dataset);
  if (clicked("[data-close]")) clicked("dialog").close();
  if (clicked("[data-copy]")) copy(clicked(".copy").querySelector("pre"));
  if (clicked("[data-theme-switch]")) switchTheme();
  if (clicked("details.menu > summary")) requestAnimationFrame(() => placeMenu(clicked("details.menu")));
});

document.addEventListener("scroll", () => document.querySelectorAll("details.menu[open]").forEach(placeMenu), true);

document.addEventListener("keydown", (event) => {
  if (event.key === "Escape") closeMenus();
  const search = document.querySelector("input[type=search]");
  if (event.key === "/" && search && !event.target.closest("input, textarea, select, dialog")) {
    event.preventDefault();
    search.select();
  }
});

const toasts = document.getElementById("toasts");
if (toasts.dataset.toast) toast(toasts.dataset.toast);
showAlert(document);
const address = new URL(location.href);
if (address.searchParams.has("open")) {
  openDialog(address.searchParams.get("open"));
  address.searchParams.delete("open");
  history.replaceState(null, "", address);
}
stayLive();
