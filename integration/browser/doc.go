// Package browser tests the console and websites in headless Chromium, against real `ashlar server` processes with TLS and keys.
// It also takes the screenshots of the manual. Run it with `make browser` or `make screenshots`; without the flag
// -tools, its tests are skipped. `make sign-in` signs in at a real Keycloak.
//
// The Go side owns the processes. A script in scripts/ drives the browser with Playwright, and asks the Go side to start
// a machine, to kill one, to run a command, or to attack a bucket: one line of JSON on its standard output, one line back.
//
// Invariants, by name:
//
//   - The browser reaches only loopback. It resolves only the names of websites, and a request to another origin than the provider's fails the test.
//   - Every page is checked. TestStory crawls the links that it has seen, so a new page is covered automatically.
//   - The short run makes no timing assertions. It waits for states, and never for a toast, which disappears by itself.
package browser
