// The site's search worker. Zensical's engine has no weights for pages, and requires every word of a query. So this
// worker wraps it: it drops filler words from the query, and moves the guides to the top of the results.
"use strict";

importScripts("engine.js");

// The engine's types of messages.
const SETUP = 0;
const QUERY = 2;
const RESULT = 3;

// How many of the engine's first results are reordered. Later ones keep their order.
const MAX_REORDERED = 100;

const FILLER = new Set(["a", "an", "the", "my", "i", "how", "do", "to", "is", "of", "for", "on", "in", "with"]);
const SPELLINGS = new Map([["lets", "let's"], ["letsencrypt", "let's encrypt"], ["k8s", "kubernetes"]]);

// These parts of the navigation, which begin the path of a section, count as reference. So do the upgrade notes.
const REFERENCE = new Set(["Reference", "Commands", "The Ashlar manual"]);
const UPGRADE_NOTES = "/upgrade/#from-";

const engine = self.onmessage;
const respond = self.postMessage.bind(self);
let index;

function askEngine(message) {
  return new Promise((resolve) => {
    self.postMessage = resolve;
    // The engine changes the message that it gets.
    engine({ data: structuredClone(message) });
  });
}

function splitWords(text) {
  return text.toLowerCase().split(new RegExp(index.config.separator, "u")).filter(Boolean);
}

function findKeywords(input) {
  const words = splitWords(input).flatMap((word) => splitWords(SPELLINGS.get(word) ?? word));
  const keywords = words.filter((word) => !FILLER.has(word));
  return keywords.length > 0 ? keywords : words;
}

function hasAll(text, keywords) {
  const words = splitWords(text);
  return keywords.every((keyword) => words.some((word) => word.startsWith(keyword)));
}

// The groups of results, from first to last. A result is "about" a query if its heading has all keywords. So the
// reference precedes a guide only in a search such as "exit codes".
const GROUPS = ["guide page about", "guide section about", "reference about", "guide", "reference", "internals"];

function findGroup(keywords, section) {
  if (section.path[0] === "Internals") {
    return "internals";
  }
  const isAbout = hasAll(section.title, keywords);
  if (REFERENCE.has(section.path[0]) || section.location.includes(UPGRADE_NOTES)) {
    return isAbout ? "reference about" : "reference";
  }
  if (!isAbout) {
    return "guide";
  }
  return section.level === 1 ? "guide page about" : "guide section about";
}

async function search(query) {
  const keywords = findKeywords(query.input);
  const data = { ...query, input: keywords.join(" ") };
  const first = await askEngine({ type: QUERY, data });
  if (first.type !== RESULT) {
    return first;
  }
  const { items, pagination } = first.data;
  while (pagination.next && items.length < MAX_REORDERED) {
    const more = await askEngine({ type: QUERY, data: { ...data, page: pagination.next } });
    if (more.type !== RESULT) {
      return more;
    }
    items.push(...more.data.items);
    pagination.next = more.data.pagination.next;
  }
  const ranks = new Map(items.map((item) => [item, GROUPS.indexOf(findGroup(keywords, index.items[item.id]))]));
  items.sort((a, b) => ranks.get(a) - ranks.get(b));
  return first;
}

function handle(message) {
  if (message.type === SETUP) {
    index = message.data;
  }
  const isNewSearch = message.type === QUERY && typeof message.data.input === "string" && !message.data.page;
  return isNewSearch ? search(message.data) : askEngine(message);
}

// The engine remembers only its latest query, so messages take turns.
let queue = Promise.resolve();
self.onmessage = (event) => {
  queue = queue.then(() => handle(event.data)).then(respond, reportError);
};
