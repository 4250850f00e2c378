// Shows and reads times in the reader's zone, which the server does not know. The form is that of text.Time.
const minute = 60_000;
const day = 24 * 60 * minute;

const offsetAt = (ms) => -new Date(ms).getTimezoneOffset() * minute;

export function formatTime(ms, offset = offsetAt(ms)) {
  const wall = new Date(ms + offset).toISOString().replace("T", " ").split(".")[0];
  return wall + (offset < 0 ? "-" : "+") + new Date(Math.abs(offset)).toISOString().slice(11, 16);
}

document.addEventListener("pointerover", ({ target }) => {
  if (target instanceof HTMLTimeElement) target.title = formatTime(Date.parse(target.dateTime));
});

// addZone adds the reader's zone to a time that has none, or refuses one that occurs twice or never there.
function addZone(input) {
  const [, date, hour, rest = ":00"] = input.value.trim().match(/^(\d{4}-\d\d-\d\d)(?:(?:\s+|T)(\d\d?)(:[\d:.,]+))?$/i) ?? [];
  const wall = Date.parse(`${date}T${(hour ?? "").padStart(2, "0")}${rest.replace(",", ".")}Z`);
  if (!date || Number.isNaN(wall) || !new Date(wall).toISOString().startsWith(date)) return;
  const offsets = [...new Set([offsetAt(wall - day), offsetAt(wall + day)])];
  const occurring = offsets.filter((offset) => offsetAt(wall - offset) === offset);
  const spellings = (occurring.length ? occurring : offsets).map((offset) => formatTime(wall - offset, offset));
  // At the end of a period, a date stands for its whole day, so it gets no time of day.
  if (!hour && input.dataset.time === "end") input.value = `${date} ${spellings.at(-1).slice(-6)}`;
  else if (spellings.length === 1 || !hour) input.value = spellings[0];
  else input.setCustomValidity(`The clocks were changed in that hour. Write ${spellings.join(" or ")}.`);
}

document.addEventListener("input", ({ target }) => target.matches("input[data-time]") && target.setCustomValidity(""));
document.addEventListener("change", ({ target }) => target.matches("input[data-time]") && addZone(target));
