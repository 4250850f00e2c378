// Chromium, and what a person does in a tab of it.
import { createHash, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { limit, until } from "./site.mjs";

// import would ignore NODE_PATH.
export const require = createRequire(import.meta.url);

// problems has what went wrong without stopping the script.
export const problems = [];

// withBrowser runs a script, and ends the process with its verdict.
export async function withBrowser(script) {
  const key = new X509Certificate(readFileSync(process.env.NODE_EXTRA_CA_CERTS)).publicKey.export({ type: "spki", format: "der" });
  const browser = await require("playwright-core").chromium.launch({
    executablePath: process.env.CHROMIUM,
    timeout: limit,
    args: [
      "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
      "--no-proxy-server", "--host-resolver-rules=MAP *.sites.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE 127.0.0.2",
      `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
    ],
  });
  try {
    await script(browser);
  } catch (error) {
    problems.push(error.stack);
    for (const page of browser.contexts().flatMap((context) => context.pages())) {
      console.error(`${page.url()} shows:\n${await page.locator("body").innerText().catch(String)}`);
    }
  }
  await browser.close();
  for (const problem of problems) console.error(`PROBLEM ${problem}`);
  process.exit(problems.length ? 1 : 0);
}

export const desktop = { width: 1200, height: 750 };

// A Tab has cookies of its own. Whatever its pages complain of is a problem.
export class Tab {
  #refusal;
  // provider is the origin of an OIDC provider, to which the tab may go. What its pages do is no problem of ours.
  provider;

  static async open(browser, origin, options) {
    const context = await browser.newContext({
      baseURL: origin, viewport: desktop, locale: "en-US", timezoneId: "UTC", reducedMotion: "reduce", ...options,
    });
    context.setDefaultTimeout(limit);
    return new Tab(await context.newPage(), origin);
  }

  constructor(page, origin) {
    this.page = page;
    const isProvider = (url) => new URL(url).origin === this.provider;
    const report = (text) => isProvider(page.url()) || problems.push(`${page.url()}: ${text}`);
    page.on("console", (message) => {
      if (this.#refusal?.test(message.text())) this.#refusal = undefined;
      else if (["error", "warning"].includes(message.type())) report(`the log has: ${message.text()} (${message.location().url})`);
    });
    page.on("pageerror", (error) => report(error.stack));
    page.on("crash", () => report("the tab has crashed"));
    page.on("request", (request) => new URL(request.url()).origin === origin || isProvider(request.url()) || report(`it loads ${request.url()}`));
    page.on("dialog", (dialog) => {
      report(`it opens the ${dialog.type()} "${dialog.message()}"`);
      return dialog.accept();
    });
  }

  // expectRefusal runs act, which must make the console answer with this status once. Chromium logs that as an error.
  async expectRefusal(status, act) {
    this.#refusal = new RegExp(`responded with a status of ${status} `);
    await act();
    await until(`a refusal with ${status}`, () => !this.#refusal);
  }

  go(path, query) {
    return this.page.goto(query ? `${path}?${new URLSearchParams(query)}` : path);
  }

  // follow clicks something that loads a page, and waits for that page's scripts. Before these, its buttons do nothing.
  async follow(locator) {
    await Promise.all([this.page.waitForEvent("load"), locator.click()]);
  }

  get dialog() {
    return this.page.locator("dialog[open]");
  }

  button(name, within = this.page) {
    return within.getByRole("button", { name, exact: true });
  }

  link(name, within = this.page) {
    return within.getByRole("link", { name, exact: true });
  }

  see(text) {
    return this.page.locator("main, #uploads").getByText(text).filter({ visible: true }).first().waitFor();
  }

  async signInByLink(link) {
    await this.page.goto(link, { waitUntil: "commit" });
    await this.page.waitForURL("/");
  }

  async enterKey(id, secret) {
    await this.page.getByLabel("Access key ID").fill(id);
    await this.page.getByLabel("Secret access key").fill(secret);
  }

  // chooseFiles takes paths, or objects with name, mimeType and buffer.
  async chooseFiles(files) {
    const [chooser] = await Promise.all([this.page.waitForEvent("filechooser"), this.button("Upload files").click()]);
    await chooser.setFiles(files);
  }

  async download(act) {
    const [download] = await Promise.all([this.page.waitForEvent("download"), act()]);
    return readFileSync(await download.path());
  }
}
