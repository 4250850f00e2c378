// Sends one file to the console in parts. upload.go is the other side: it responds to each part with how much has arrived.

const partSize = 8 << 20;
// After this many failures without progress, a person must retry. The pauses between them add up to about a minute.
const maxFailures = 7;
// A request that moves no byte and gets no response for this many milliseconds is sent again.
const maxStall = 120_000;

class PartError extends Error {
  constructor(message, isPassing) {
    super(message);
    this.isPassing = isPassing;
  }
}

function readError(xhr) {
  const message = [xhr.response?.error, xhr.response?.next].filter(Boolean).join(" ") || `The console responded with status ${xhr.status}.`;
  return new PartError(message, [0, 408, 429, 502, 503, 504].includes(xhr.status));
}

// sendPart uses XMLHttpRequest, because fetch reports no progress of a request's body.
function sendPart(url, part, signal, onProgress) {
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    const abort = () => xhr.abort();
    let stall = setTimeout(abort, maxStall);
    xhr.open("PUT", url);
    xhr.responseType = "json";
    xhr.setRequestHeader("Accept", "application/json");
    xhr.upload.onprogress = (event) => {
      clearTimeout(stall);
      stall = setTimeout(abort, maxStall);
      onProgress(event.loaded);
    };
    xhr.onloadend = () => {
      clearTimeout(stall);
      signal.removeEventListener("abort", abort);
      if (xhr.status === 0) reject(new PartError("The console cannot be reached.", true));
      else if (xhr.status === 200 && xhr.response) resolve(xhr.response);
      else reject(readError(xhr));
    };
    signal.addEventListener("abort", abort);
    xhr.send(part);
  });
}

function pause(milliseconds, signal) {
  return new Promise((resolve) => {
    setTimeout(resolve, milliseconds);
    signal.addEventListener("abort", resolve, { once: true });
  });
}

// checkReadable tells a file that has changed or gone from a network failure. To a request, both look the same.
async function checkReadable(part) {
  try {
    await part.slice(0, 1).arrayBuffer();
  } catch {
    throw new Error("The file was changed or removed. Choose it again.");
  }
}

export class Transfer {
  // received is what the console has confirmed, and sent what is on its way too.
  received = 0;
  sent = 0;
  // replaces is the version of the object that may be replaced.
  replaces = "";
  // trouble is why the transfer waits to try again.
  trouble = "";
  #id = crypto.getRandomValues(new BigUint64Array(2)).join("-");
  #shown = document.querySelector("input[name=shown]")?.value ?? ""; // the id of the bucket
  #stop;

  constructor(url, name, file) {
    Object.assign(this, { url, name, file });
  }

  #query(more) {
    return new URLSearchParams({ id: this.#id, name: this.name, size: this.file.size, ...more });
  }

  // run resolves with {done} or {exists}. After a failure, another run continues where this one has stopped.
  async run(onChange) {
    const { signal } = (this.#stop = new AbortController());
    for (let failures = 0, furthest = this.received; ; ) {
      const offset = this.received;
      const part = this.file.slice(offset, offset + partSize);
      try {
        const url = `${this.url}?${this.#query({ offset, type: this.file.type, replaces: this.replaces, shown: this.#shown })}`;
        const resp = await sendPart(url, part, signal, (bytes) => {
          this.sent = offset + bytes;
          onChange();
        });
        this.sent = this.received = resp.received;
        this.trouble = "";
        if (resp.done || resp.exists) return resp;
        if (this.received <= offset) throw new PartError("The upload was interrupted.", true);
        if (this.received > furthest) [failures, furthest] = [0, this.received];
      } catch (error) {
        this.sent = this.received;
        signal.throwIfAborted();
        await checkReadable(part);
        if (!error.isPassing || ++failures === maxFailures) throw error;
        this.trouble = error.message;
        onChange();
        await pause(500 * 2 ** failures, signal);
      }
      signal.throwIfAborted();
    }
  }

  // cancel ends the transfer. It resolves with true if the object had been stored already.
  async cancel() {
    if (!this.#stop) return false;
    this.#stop.abort();
    try {
      const response = await fetch(`${this.url}/cancel?${this.#query()}`, { method: "POST", keepalive: true });
      return (await response.json()).done === true;
    } catch {
      return false; // the console drops an idle upload by itself
    }
  }
}
