// For pages with a secret in #secret. A browser may keep a page in memory for its Back button, in spite of Cache-Control: no-store.
addEventListener("pagehide", () => document.getElementById("secret")?.remove());
addEventListener("pageshow", (event) => event.persisted && location.reload());
