// Plants a fault in a source file while it is loaded: PLANTED holds {file, from, to} as JSON. To be
// imported after typescript.mjs, whose output it changes. Nothing on disk is touched.
import { register } from "node:module";
import { isMainThread } from "node:worker_threads";

if (isMainThread) register(import.meta.url);

export async function load(url, context, nextLoad) {
  const { file, from, to } = JSON.parse(process.env.PLANTED);
  const loaded = await nextLoad(url, context);
  if (!url.endsWith(`/${file}`)) return loaded;
  const parts = loaded.source.split(from);
  if (parts.length !== 2) throw new Error(`${file} does not hold "${from}" once: mend planted.ts`);
  return { ...loaded, source: parts.join(to) };
}
