// Shows the values of a chart under the pointer.
import { formatTime } from "./time.js";

const hour = 3600_000;
const [tip, cursor] = ["chart-tip", "chart-cursor"].map((className) => Object.assign(document.createElement("div"), { className, hidden: true, ariaHidden: "true" }));
document.body.append(tip, cursor);

function follow({ target, clientX }) {
  const plot = target.closest?.(".plot");
  tip.hidden = cursor.hidden = !plot;
  if (!plot) return;
  const box = plot.getBoundingClientRect();
  const tips = plot.dataset.tips.split("|").slice(0, -1);
  const share = Math.min(Math.max((clientX - box.left) / box.width, 0), 0.999);
  const time = formatTime(Date.now() - (1 - share) * hour);
  tip.textContent = `${time} · ${tips[Math.floor(share * tips.length)] || "no data"}`;
  Object.assign(cursor.style, { left: `${clientX}px`, top: `${box.top}px`, height: `${box.height}px` });
  Object.assign(tip.style, { left: `${Math.max(box.left, Math.min(clientX - tip.offsetWidth / 2, box.right - tip.offsetWidth))}px`, top: `${box.top - tip.offsetHeight}px` });
}

document.addEventListener("pointermove", follow);
document.addEventListener("scroll", follow);
