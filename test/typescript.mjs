// Lets plain Node run the repository's TypeScript: node --import ./test/typescript.mjs FILE.ts.
// Each file is stripped of its types when it is loaded, by the compiler that vite brings along;
// nothing is checked. Real modules, so measured code runs as it is. What was stripped is kept under
// node_modules, since loading the compiler takes longer than most programs of the tests run.
import { createHash } from "node:crypto";
import fs from "node:fs";
import { register } from "node:module";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { isMainThread } from "node:worker_threads";

// Node runs the hooks below in a thread of their own, from this same file.
if (isMainThread) {
  // Node 26 warns at the first call, and names a successor whose hooks cannot wait. Tests that expect
  // no output would fail on that warning.
  const emitWarning = Reflect.get(process, "emitWarning");
  process.emitWarning = () => {};
  register(import.meta.url);
  process.emitWarning = emitWarning;
}

/** An install empties it, and with it what another compiler has made. */
const KEPT = fileURLToPath(new URL("../node_modules/.cache/stripped", import.meta.url));

/** Texts that are loaded in place of files, by URL: how a mutant is planted. */
let replaced = new Map();

export function initialize(texts) {
  if (texts !== undefined) replaced = texts;
}

export async function load(url, context, nextLoad) {
  if (!url.startsWith("file:") || !/\.tsx?(\?|$)/.test(url)) return nextLoad(url, context);
  const file = fileURLToPath(url);
  const text = replaced.get(url) ?? fs.readFileSync(file, "utf8");
  return { format: "module", shortCircuit: true, source: await strippedOnce(text, file) };
}

/** One text is kept for each file, and ends with the digest of what it was made from. */
async function strippedOnce(text, file) {
  const keptFile = path.join(KEPT, digestOf(file));
  const stamp = `// ${digestOf(text)}\n`;
  const kept = fs.existsSync(keptFile) ? fs.readFileSync(keptFile, "utf8") : "";
  if (kept.endsWith(stamp)) return kept;
  const made = (await stripped(text, file)) + stamp;
  try {
    fs.mkdirSync(KEPT, { recursive: true });
    fs.writeFileSync(`${keptFile}.${process.pid}`, made);
    fs.renameSync(`${keptFile}.${process.pid}`, keptFile);
  } catch {
    // In a folder that cannot be written to, each start strips anew.
  }
  return made;
}

async function stripped(text, file) {
  const { transformWithOxc } = await import("vite");
  const { code, map } = await transformWithOxc(text, file);
  const encodedMap = Buffer.from(JSON.stringify(map)).toString("base64");
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${encodedMap}\n`;
}

function digestOf(text) {
  return createHash("sha256").update(text).digest("hex");
}
