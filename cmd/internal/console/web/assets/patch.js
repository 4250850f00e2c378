// patch makes an element like a fresh one. It keeps the nodes that stay, and so focus, selection and input.
export function patch(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old.matches("dialog[open], details.menu[open], textarea")) return;
  patchAttributes(old, fresh);
  const idOf = (node) => node.getAttribute?.("id") ?? "";
  const byID = new Map([...old.children].filter(idOf).map((child) => [idOf(child), child]));
  const wanted = new Set([...fresh.children].map(idOf));
  for (const [id, child] of byID) if (!wanted.has(id)) child.remove();
  let next = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    // A move takes the focus from a node. So what stands before it goes, instead.
    while (byID.has(idOf(child)) && next && !idOf(next)) next = removeAndStep(next);
    const own = idOf(child) ? byID.get(idOf(child)) : next && !idOf(next) ? next : null;
    if (own?.nodeName !== child.nodeName) {
      old.insertBefore(child, next);
      continue;
    }
    if (own === next) next = next.nextSibling;
    else old.insertBefore(own, next);
    patch(own, child);
  }
  while (next) next = removeAndStep(next);
}

function removeAndStep(node) {
  const next = node.nextSibling;
  node.remove();
  return next;
}

function patchAttributes(old, fresh) {
  const isUsers = (name) => name === "open" || name === "style" || name === "aria-busy";
  for (const { name } of [...old.attributes]) {
    if (!fresh.hasAttribute(name) && !isUsers(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value && !isUsers(name)) old.setAttribute(name, value);
  }
}
