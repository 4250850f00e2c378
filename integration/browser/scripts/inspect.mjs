// What must hold on every page: axe-core finds nothing serious in light and in dark, and nothing is wider than the window.
import { problems, require } from "./browser.mjs";

export const isFull = process.env.FULL === "true";

export const phone = { width: 390, height: 844 };
// The other rules give the same result in dark as in light.
const colorRules = ["color-contrast", "link-in-text-block"];

// axe-core pauses between its rules with setTimeout. With microtasks instead, no live update changes the page under it.
const loadAxe = `window.axe || ((setTimeout) => { ${require("axe-core").source} })
  .call(window, (f, delay) => (delay ? window.setTimeout(f, delay) : queueMicrotask(f))), true`;

// The kinds of pages that were inspected, and an address for each kind that one of these links to.
const inspected = new Set();
const linked = new Map();

const kindOf = (address) => new URL(address).pathname.replace(/^\/buckets\/[^/]+/, "/buckets/B").replace(/\/\d+/, "/N");

async function runAxe(options) {
  for (const animation of document.getAnimations()) animation.cancel(); // a color on its way has any contrast
  const { violations } = await axe.run(document.querySelector("dialog[open]") ?? document, {
    ...options, preload: false, iframes: false, resultTypes: ["violations"],
  });
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .flatMap(({ id, nodes }) => nodes.map((node) => `${id} at ${node.html.slice(0, 200)}: ${node.failureSummary}`));
}

// findSerious returns what axe-core says of the page, or of its open dialog.
export async function findSerious(page, options) {
  await page.evaluate(loadAxe);
  return page.evaluate(runAxe, options);
}

function findOverflow() {
  const box = document.querySelector("dialog[open]") ?? document.documentElement;
  if (box.scrollWidth <= box.clientWidth) return [];
  const cause = [...box.querySelectorAll("*")].find((e) => e.getBoundingClientRect().right > box.getBoundingClientRect().right);
  return [`${box.localName} needs ${box.scrollWidth} pixels, and has ${box.clientWidth}, at ${cause?.outerHTML.slice(0, 200)}`];
}

// inspect checks the page as it is now.
export async function inspect({ page }) {
  const report = (how, found) => problems.push(...found.map((text) => `${page.url().slice(0, 120)} ${how}: ${text}`));
  report("in light", [...(await findSerious(page)), ...(await page.evaluate(findOverflow))]);
  await page.emulateMedia({ colorScheme: "dark" });
  report("in dark", await findSerious(page, { runOnly: colorRules }));
  await page.emulateMedia({ colorScheme: "light" });
  if (isFull) {
    const desktop = page.viewportSize();
    await page.setViewportSize(phone);
    report("on a phone", await page.evaluate(findOverflow));
    await page.setViewportSize(desktop);
  }

  inspected.add(kindOf(page.url()));
  const links = page.locator("a[href^='/']:not([download])");
  for (const address of await links.evaluateAll((all) => all.map((a) => location.origin + a.getAttribute("href")))) {
    if (!linked.has(kindOf(address))) linked.set(kindOf(address), address);
  }
}

// keepPicture saves a screenshot, if the test has the flag -pictures.
export async function keepPicture({ page, dialog }, name) {
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/${name}.png`, fullPage: !(await dialog.count()) });
}

// inspectDialogs opens and checks each dialog that has a button on the page.
export async function inspectDialogs(tab) {
  for (const id of await tab.page.locator("dialog[id]").evaluateAll((all) => all.map((dialog) => dialog.getAttribute("id")))) {
    const opener = tab.page.locator(`[data-open="${id}"]`).first();
    if (!(await opener.count())) continue;
    await opener.dispatchEvent("click"); // it may be in a closed menu
    await tab.dialog.waitFor();
    await inspect(tab);
    await tab.page.keyboard.press("Escape");
    await tab.dialog.waitFor({ state: "detached" });
  }
}

// inspectLinked checks one page of each kind that has been linked to and not inspected. It returns all kinds.
export async function inspectLinked(tab, check) {
  for (const [kind, address] of linked) {
    if (inspected.has(kind)) continue;
    await tab.go(address);
    await check(tab);
    inspected.add(kind);
  }
  return [...inspected].sort();
}
