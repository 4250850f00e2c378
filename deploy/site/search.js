// The site's search worker, in the place of Zensical's. That one requires every word of a query, and has no weights
// for pages. This one ranks sections with BM25, forgives words that a section lacks, and prefers the guides.
"use strict";

// The types of messages between the page and the worker.
const SETUP = 0;
const READY = 1;
const QUERY = 2;
const RESULT = 3;

const MAX_RESULTS = 50;
const MAX_KEYWORDS = 16;
// Shorter words are taken neither as the start of a word, nor as a typo.
const MIN_PREFIX = 3;
const MIN_TYPO = 5;

const FILLER = new Set(`a about after an and another are at be by can do does for from how i if in is it much my need of on or
  s that the to very what when where which why with`.split(/\s+/));

// The words of each group stand for each other.
const SYNONYMS = [
  "delete remove erase", "restore recover recovery undo undelete", "disk drive hdd", "file object", "machine server node host",
  "failed died dead broken", "corrupt damaged", "larger bigger", "replace swap", "pause disable suspend", "link url",
  "key credentials", "memory ram", "login sign", "kubernetes k8s", "automatically auto", "version versioning",
].map((group) => group.split(" ").map(stem));

// How much a word counts that is not the one that was typed.
const LIKENESS = { synonym: 0.7, prefix: 0.6, typo: 0.6 };
// How much a word counts in a heading, and in the title of its page. In the text, it counts up to 1.
const IN_HEADING = 1.5;
const IN_PATH = 0.5;
// The weights of the parts of the navigation. Guides have 1.
const PARTS = { Reference: 0.6, Commands: 0.5, "The Ashlar manual": 0.4, Internals: 0.3 };

// stem removes the common English endings, so that "deleted" finds "deleting".
function stem(word) {
  const singular = word.replace(/(?<=..)ie[sd]$/, "y").replace(/(?<=..[^su])s$/, "");
  return singular.replace(/(?<=...)(ing|ed|ion|e)$/, "").replace(/(?<=..)([^ls\d])\1$/, "$1");
}

// blankMarkup turns HTML into text, in which each word keeps its position.
function blankMarkup(html) {
  return html.replace(/<[^>]*>|&#?\w+;/g, (markup) => " ".repeat(markup.length));
}

// findWords returns the words of a text with their positions, except the filler words.
function findWords(text) {
  return [...text.matchAll(/[\p{L}\p{N}]+/gu)]
    .filter(([word]) => !FILLER.has(word.toLowerCase()))
    .map(({ 0: word, index: start }) => ({ term: stem(word.toLowerCase()), start, end: start + word.length }));
}

let sections = [];
let averageLength = 1;
// frequencies counts the sections that have each term.
const frequencies = new Map();

function buildIndex(items) {
  frequencies.clear();
  sections = items.map((item, id) => {
    const [title, text] = [item.title, item.text].map(blankMarkup).map(findWords);
    const counts = new Map(title.map(({ term }) => [term, 0]));
    for (const { term } of text) {
      counts.set(term, (counts.get(term) ?? 0) + 1);
    }
    for (const term of counts.keys()) {
      frequencies.set(term, (frequencies.get(term) ?? 0) + 1);
    }
    const heading = new Set(title.map(({ term }) => term));
    const path = new Set(findWords(blankMarkup(item.path.slice(1).join(" "))).map(({ term }) => term));
    const weight = PARTS[item.path[0]] ?? 1;
    return { id, title, text, counts, heading, path, weight };
  });
  averageLength = sections.reduce((sum, section) => sum + section.text.length, 0) / sections.length;
}

// isTypo reports whether one letter is added, missing, wrong, or swapped with the next.
function isTypo(a, b) {
  let same = 0;
  while (same < a.length && a[same] === b[same]) {
    same++;
  }
  const [x, y] = [a.slice(same), b.slice(same)];
  return x.slice(1) === y || x === y.slice(1) || x.slice(1) === y.slice(1) || x[1] + x[0] + x.slice(2) === y;
}

// expand returns the terms that may be meant by a keyword, each with its likeness, and the rarity of them all.
function expand(keyword) {
  const terms = new Map();
  for (const term of frequencies.keys()) {
    if (keyword.length >= MIN_PREFIX && term.startsWith(keyword)) {
      terms.set(term, LIKENESS.prefix);
    } else if (keyword.length >= MIN_TYPO && !frequencies.has(keyword) && isTypo(keyword, term)) {
      terms.set(term, LIKENESS.typo);
    }
  }
  for (const term of SYNONYMS.filter((group) => group.includes(keyword)).flat()) {
    terms.set(term, LIKENESS.synonym);
  }
  terms.set(keyword, 1);
  const frequency = Math.max(...[...terms].map(([term, likeness]) => likeness * (frequencies.get(term) ?? 0)));
  return { terms, rarity: frequency > 0 ? Math.log(1 + sections.length / frequency) : 0 };
}

function rateTerm(section, term) {
  const count = section.counts.get(term) ?? 0;
  const inText = count / (count + 0.3 + (0.9 * section.text.length) / averageLength);
  return inText + (section.heading.has(term) ? IN_HEADING : 0) + (section.path.has(term) ? IN_PATH : 0);
}

// countPairs counts the keywords that follow each other in the section as they do in the query.
function countPairs({ title, text }, keywords) {
  const isPair = (words, first, second) => words.some(({ term }, i) => first.terms.has(term) && second.terms.has(words[i + 1]?.term));
  return keywords.slice(1).filter((second, i) => isPair(title, keywords[i], second) || isPair(text, keywords[i], second)).length;
}

// rate is higher the more of the keywords a section has, and the less else its heading says.
function rate(section, keywords, allTerms) {
  let [sum, found] = [0, 0];
  for (const { terms, rarity } of keywords) {
    const best = Math.max(...[...terms].map(([term, likeness]) => likeness * rateTerm(section, term)));
    sum += rarity * best;
    found += best > 0 ? rarity : 0;
  }
  const shareOfHeading = [...section.heading].filter((term) => allTerms.has(term)).length / (section.heading.size || 1);
  const pairs = found > 0 ? countPairs(section, keywords) : 0;
  return sum * found ** 2 * (1 + shareOfHeading / 2) * (1 + pairs / 2) * section.weight;
}

// The page shows the excerpt with the highest sum of values.
function highlight(section, field, terms) {
  const ranges = section[field].filter(({ term }) => terms.has(term)).map(({ start, end }) => ({ start, end, value: end - start }));
  return { field, value: { highlight: { ranges } } };
}

function search(input) {
  const words = findWords(input.replace(/\blets ?encrypt/i, "let's encrypt").replace(/\b\w+n't\b/g, "not")).slice(0, MAX_KEYWORDS);
  const keywords = [...new Set(words.map(({ term }) => term))].map(expand);
  const terms = new Set(keywords.flatMap((keyword) => [...keyword.terms.keys()]));
  return sections
    .map((section) => ({ section, score: rate(section, keywords, terms) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .slice(0, MAX_RESULTS)
    .map(({ section }) => ({ id: section.id, matches: ["title", "text"].map((field) => highlight(section, field, terms)) }));
}

self.onmessage = ({ data: { type, data } }) => {
  if (type === SETUP) {
    buildIndex(data.items);
    self.postMessage({ type: READY });
  } else if (type === QUERY) {
    const items = typeof data.input === "string" ? search(data.input) : [];
    self.postMessage({ type: RESULT, data: { items, pagination: { total: items.length } } });
  }
};
