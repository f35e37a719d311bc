// Progress lines of the package.json scripts, on stderr. Plain JavaScript, because bootstrap.mjs
// uses it before anything is built.

/** A silent minute looks like a hang, so a long step says that it is still at work. */
const STILL_WORKING_INTERVAL_MS = 15_000;

export async function step(what, work) {
  const startedAtMs = performance.now();
  say(what);
  const timer = setInterval(
    () => say(`still ${what} (${elapsedSince(startedAtMs)})`),
    STILL_WORKING_INTERVAL_MS,
  );
  try {
    await work();
  } finally {
    clearInterval(timer);
  }
  say(`done ${what} (${elapsedSince(startedAtMs)})`);
}

export function say(line) {
  process.stderr.write(`cadastre: ${line}\n`);
}

export function elapsedSince(startedAtMs) {
  return `${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`;
}
