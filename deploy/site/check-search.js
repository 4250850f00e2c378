// Runs the searches of searches.txt with the worker and the index of a built site, and fails if one leads elsewhere.
//
//	node check-search.js SITE [SEARCHES]
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const vm = require("node:vm");

const [site, searches = path.join(__dirname, "searches.txt")] = process.argv.slice(2);

// startWorker loads the worker that the start page names, and returns a function that sends it a message.
function startWorker() {
  const page = fs.readFileSync(path.join(site, "index.html"), "utf8");
  const worker = path.join(site, page.match(/"search": ?"([^"]+)"/)[1]);
  let response;
  const self = { postMessage: (message) => (response = message.data) };
  vm.runInNewContext(fs.readFileSync(worker, "utf8"), { self });
  return (data) => {
    self.onmessage({ data });
    return response;
  };
}

function main() {
  const index = JSON.parse(fs.readFileSync(path.join(site, "search.json"), "utf8"));
  const send = startWorker();
  // In a browser, the page makes the locations absolute.
  const absolute = index.items.map((item) => ({ ...item, location: `https://example.com/manual/${item.location}` }));
  send({ type: 0, data: { ...index, items: absolute } });

  const lines = fs.readFileSync(searches, "utf8").split("\n").filter((line) => line && !line.startsWith("#"));
  let passed = 0;
  for (const line of lines) {
    const [input, wanted] = line.split(" -> ");
    const { items } = send({ type: 2, data: { input } });
    const found = items.length > 0 ? index.items[items[0].id].location : "nothing";
    if (wanted.split(" ").some((start) => found.startsWith(start))) {
      passed++;
    } else {
      console.error(`the search for "${input}" finds ${found || "the start page"} first, instead of ${wanted}`);
    }
  }
  console.log(`${passed} of ${lines.length} searches lead to the right page`);
  process.exitCode = passed === lines.length ? 0 : 1;
}

main();
