// What the pages of a bucket do in the browser: selections, the filter, renaming, and dates in the reader's time zone.
import { formatTime } from "./time.js";

const on = (type, selector, handle) =>
  document.addEventListener(type, (event) => {
    const element = event.target.closest?.(selector);
    if (element) handle(element, event);
  });

const checkboxes = () => [...document.querySelectorAll("input[form=selection]")];

function showSelection() {
  const all = checkboxes();
  const count = String(all.filter((box) => box.checked).length);
  for (const button of document.querySelectorAll("button[form=selection]")) {
    button.hidden = count === "0";
    const label = button.querySelector("span");
    if (label.textContent !== count) label.textContent = count;
  }
  const head = document.getElementById("select-all");
  if (!head) return;
  head.checked = count === String(all.length);
  head.indeterminate = count !== "0" && !head.checked;
}

on("change", "#select-all", (head) => {
  for (const box of checkboxes()) box.checked = head.checked;
  showSelection();
});
on("change", "input[form=selection]", showSelection);

on("click", "[data-toggle]", (button) => {
  const panel = document.getElementById(button.dataset.toggle);
  panel.hidden = !panel.hidden;
  button.setAttribute("aria-expanded", String(!panel.hidden));
  if (!panel.hidden) panel.querySelector("input:not([type=hidden])").focus();
});

// The last part of the name is selected, without its extension, because that is what people change.
on("click", "[data-rename]", (button) => {
  const input = document.querySelector("#rename input[name=to]");
  input.value = button.dataset.rename;
  input.form.querySelector("#merge-folders").hidden = !input.value.endsWith("/");
  const name = input.value.replace(/\/$/, "");
  const start = name.lastIndexOf("/") + 1;
  const dot = name.lastIndexOf(".");
  input.setSelectionRange(start, dot > start ? dot : name.length);
});

// A box that changes what the page shows loads that page.
on("change", "input[data-address]", (box) => location.replace(box.dataset.address));

// A search builds its address here. The browser's own way changes line breaks in a prefix.
on("submit", "main form:not([method=post], [method=dialog])", (form, event) => {
  event.preventDefault();
  const query = new URLSearchParams();
  for (const input of form.querySelectorAll("input[name]")) {
    let value = input.value;
    if (input.dataset.escaped) value = decodeURIComponent(input.dataset.escaped.replaceAll("+", " "));
    if (value) query.append(input.name, value);
  }
  location.assign(`${form.getAttribute("action")}?${query}`);
});

function showDates() {
  for (const element of document.querySelectorAll("[data-date]")) {
    const text = formatTime(Number(element.dataset.date));
    if (element.textContent !== text) element.textContent = text;
  }
}

// A page of a search that has found nothing yet goes on by itself, until it has rows or the reader leaves.
async function followSearch() {
  for (let link; (link = document.querySelector("#continue[data-follow]")); ) {
    const response = await fetch(link.href).catch(() => null);
    if (!response?.ok || !link.isConnected) return;
    const next = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("objects");
    if (!next) return;
    next.querySelector(".pager a:not([rel=next])")?.remove(); // the pages before were empty
    document.getElementById("objects").replaceChildren(...next.childNodes);
    history.replaceState(history.state, "", link.href);
  }
}

function update() {
  showDates();
  showSelection();
}

new MutationObserver(update).observe(document.body, { childList: true, characterData: true, subtree: true });
update();
followSearch();
