// Signs in with the token of a one-time link.
import "./console.js";

function useLink() {
  const token = new URLSearchParams(location.hash.slice(1)).get("link");
  if (!token) return;
  history.replaceState(null, "", location.pathname + location.search);
  const form = document.getElementById("link");
  form.elements.link.value = token;
  form.hidden = false;
  form.requestSubmit();
}

addEventListener("hashchange", useLink);
useLink();
