// The queue of uploads and its panel. Files come from a drop or from the file chooser.
import { formatBytes, refresh, toast } from "./console.js";
import { Transfer } from "./transfer.js";

const maxRunning = 3;
const maxRows = 50;
const maxFiles = 100_000;

// Each upload is in one of these sets. They are in the order of the panel.
const states = { exists: new Set(), failed: new Set(), running: new Set(), waiting: new Set(), done: new Set(), canceled: new Set() };
// The states in which each button works.
const offers = { replace: ["exists"], skip: ["exists"], retry: ["failed"], cancel: ["waiting", "running", "failed", "exists"] };

let panel;
let rowTemplate;
let isDrawDue = false;

const isBusy = () => states.running.size + states.waiting.size > 0;
const uploadsIn = (names) => names.flatMap((name) => [...states[name]]);
const files = (n) => `${n.toLocaleString("en")} ${n === 1 ? "file" : "files"}`;

function setState(upload, state) {
  states[upload.state]?.delete(upload);
  states[(upload.state = state)].add(upload);
  drawSoon();
}

function startNext() {
  for (const upload of states.waiting) {
    if (states.running.size >= maxRunning) return;
    run(upload);
  }
}

async function run(upload) {
  setState(upload, "running");
  try {
    upload.exists = (await upload.transfer.run(drawSoon)).exists;
    setState(upload, upload.exists ? "exists" : "done");
  } catch (error) {
    upload.error = error.message;
    if (upload.state === "running") setState(upload, "failed");
  }
  startNext();
  if (!isBusy()) refresh();
}

const actions = {
  skip: (upload) => setState(upload, "canceled"),
  retry: (upload) => setState(upload, "waiting"),
  replace(upload) {
    upload.transfer.replaces = upload.exists.version;
    setState(upload, "waiting");
  },
  async cancel(upload) {
    const hasBegun = upload.state === "running" || upload.state === "failed";
    setState(upload, "canceled");
    if (hasBegun && (await upload.transfer.cancel())) setState(upload, "done");
  },
};

function act(action, uploads) {
  uploads.forEach(actions[action]);
  startNext();
  panel.querySelector("ul").focus(); // the button may go
}

// add takes [path, file] pairs. target is the page's drop area, which says where they go.
function add(target, chosen) {
  if (chosen.length > maxFiles) return toast(`These are more than ${files(maxFiles)}. Use ashlar cp -r for so many.`, "bad");
  const prefix = decodeURIComponent(target.dataset.prefix.replaceAll("+", " "));
  if (!isBusy()) forget(["done", "canceled"]);
  openPanel();
  for (const [path, file] of chosen) {
    setState({ path, fate: target.dataset.fate, transfer: new Transfer(target.dataset.url, prefix + path, file) }, "waiting");
  }
  startNext();
}

function forget(names) {
  for (const name of names) states[name].clear();
}

function openPanel() {
  if (panel) return;
  rowTemplate = document.getElementById("upload-row").content.firstElementChild;
  panel = document.getElementById("upload-panel").content.firstElementChild.cloneNode(true);
  panel.addEventListener("click", ({ target }) => {
    const action = target.closest("[data-all]")?.dataset.all;
    if (action === "close") closePanel();
    else if (action) act(action, uploadsIn(offers[action]));
  });
  document.body.append(panel);
}

function closePanel() {
  uploadsIn(["failed"]).forEach(actions.cancel);
  forget(Object.keys(states));
  panel.remove();
  panel = undefined;
  document.querySelector("[data-choose]")?.focus();
}

function drawSoon() {
  if (isDrawDue) return;
  isDrawDue = true;
  setTimeout(() => {
    isDrawDue = false;
    if (panel) draw();
  }, 100);
}

function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function titleText() {
  if (isBusy()) return "Uploading…";
  if (states.failed.size) return `${files(states.failed.size)} failed`;
  if (states.exists.size) return `Replace ${files(states.exists.size)}?`;
  return states.done.size ? `Uploaded ${files(states.done.size)}` : "Nothing was uploaded";
}

function draw() {
  const counted = uploadsIn(["running", "waiting", "done", "failed"]);
  const sum = (of) => counted.reduce((total, { transfer }) => total + of(transfer), 0);
  const [sent, size] = [sum((t) => t.sent), sum((t) => t.file.size)];
  const bar = panel.querySelector("progress");
  // Each file counts as a byte more, so that empty ones move the bar too.
  Object.assign(bar, { max: size + counted.length || 1, value: sent + states.done.size, hidden: !isBusy() });
  setText(panel.querySelector("h2"), titleText());
  const [conflict] = states.exists;
  let summary = conflict ? conflict.fate : `${formatBytes(sent)} sent.`;
  if (isBusy()) summary = `${states.done.size} of ${files(counted.length)}, ${formatBytes(sent)} of ${formatBytes(size)}. Keep this page open.`;
  setText(panel.querySelector("[data-summary]"), summary);
  const shown = { replace: states.exists.size > 1, skip: states.exists.size > 1, retry: states.failed.size > 1, cancel: isBusy(), close: !isBusy() };
  for (const button of panel.querySelectorAll("[data-all]")) button.hidden = !shown[button.dataset.all];

  const list = panel.querySelector("ul");
  const rows = uploadsIn(Object.keys(states)).slice(0, maxRows).map(drawRow);
  for (const old of [...list.children]) if (!rows.includes(old)) old.remove();
  rows.forEach((row, i) => list.children[i] === row || list.insertBefore(row, list.children[i] ?? null));
}

function stateText({ state, transfer, exists, error }) {
  const size = formatBytes(transfer.file.size);
  switch (state) {
    case "running":
      return transfer.trouble ? `${transfer.trouble} Trying again…` : `${formatBytes(transfer.sent)} of ${size}`;
    case "exists":
      return exists.version === "any" ? "The name is taken" : `The name is taken by an object of ${formatBytes(exists.size)}`;
    case "failed":
      return error;
    default:
      return { waiting: `Waiting, ${size}`, done: `Uploaded, ${size}`, canceled: "Not uploaded" }[state];
  }
}

function drawRow(upload) {
  if (!upload.row) {
    upload.row = rowTemplate.cloneNode(true);
    upload.row.querySelector("bdi").textContent = upload.path;
    upload.row.addEventListener("click", ({ target }) => {
      if (offers[target.dataset.one]?.includes(upload.state)) act(target.dataset.one, [upload]);
    });
  }
  upload.row.className = upload.state;
  setText(upload.row.querySelector("[data-state]"), stateText(upload));
  for (const button of upload.row.querySelectorAll("[data-one]")) button.hidden = !offers[button.dataset.one].includes(upload.state);
  return upload.row;
}

// readEntry adds the files of a dropped entry to found. An empty folder becomes an empty object whose name ends in a slash.
async function readEntry(entry, found) {
  const path = entry.fullPath.slice(1);
  if (entry.isFile) return found.push([path, await new Promise((ok, fail) => entry.file(ok, fail))]);
  const reader = entry.createReader();
  const before = found.length;
  for (let batch; found.length <= maxFiles && (batch = await new Promise((ok, fail) => reader.readEntries(ok, fail))).length; ) {
    for (const child of batch) await readEntry(child, found);
  }
  if (found.length === before) found.push([`${path}/`, new Blob([])]);
}

async function readDrop(dataTransfer) {
  // The items are gone after the first await.
  const items = [...dataTransfer.items].filter((item) => item.kind === "file").map((item) => [item.webkitGetAsEntry(), item.getAsFile()]);
  const found = [];
  for (const [entry, file] of items) {
    if (entry?.isDirectory) await readEntry(entry, found);
    else if (file) found.push([file.name, file]);
  }
  return found;
}

const dropArea = (event) => (event.dataTransfer?.types.includes("Files") ? document.getElementById("drop") : null);

function acceptDrag(event) {
  const area = dropArea(event);
  if (!area) return;
  event.preventDefault();
  area.hidden = false;
}

// The area appears below the pointer, so a drop can follow its dragenter without a dragover.
document.addEventListener("dragenter", acceptDrag);
document.addEventListener("dragover", acceptDrag);

document.addEventListener("dragleave", (event) => {
  if (event.target.id === "drop") event.target.hidden = true;
});

document.addEventListener("drop", async (event) => {
  const area = dropArea(event);
  if (!area) return;
  event.preventDefault();
  area.hidden = true;
  try {
    add(area, await readDrop(event.dataTransfer));
  } catch (error) {
    toast(`Nothing was uploaded, because a file cannot be read: ${error.message}`, "bad");
  }
});

document.addEventListener("click", ({ target }) => document.getElementById(target.closest("[data-choose]")?.dataset.choose)?.click());

document.addEventListener("change", ({ target }) => {
  if (target.type !== "file" || !target.files.length) return;
  add(document.getElementById("drop"), [...target.files].map((file) => [file.webkitRelativePath || file.name, file]));
  target.value = "";
});

addEventListener("beforeunload", (event) => isBusy() && event.preventDefault());
addEventListener("pagehide", () => uploadsIn(["waiting", "running", "failed"]).forEach(actions.cancel));
