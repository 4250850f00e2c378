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

const INTERNALS = /^internals\//;
const REFERENCE = /^(reference\/|commands\/|operate\/upgrade\/#from-|#|$)/;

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

function countMatches(keywords, text) {
  const words = splitWords(text);
  return keywords.filter((keyword) => words.some((word) => word.startsWith(keyword))).length;
}

// rank returns a lower number for a better result. The reference precedes a guide only if its heading has all
// keywords and the guide's has not, as in a search for "exit codes".
function rank(keywords, section) {
  if (INTERNALS.test(section.location)) {
    return 4;
  }
  const isTopic = countMatches(keywords, section.title) === keywords.length;
  return (isTopic ? 0 : 2) + (REFERENCE.test(section.location) ? 1 : 0);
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
  const ranks = new Map(items.map((item) => [item, rank(keywords, index.items[item.id])]));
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
