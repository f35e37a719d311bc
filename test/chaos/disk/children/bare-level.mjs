// The `level` package with nothing of ours around it: `bare-level.mjs DIR PLAN` makes the writes of
// a plan (facts.ts), says how each ended, and dies without closing.
import { execFileSync } from "node:child_process";
import { writeSync } from "node:fs";
import { Level } from "level";

const [dir, plan] = process.argv.slice(2);
// Level's binding reads an option that is present but undefined from uninitialized memory, so the
// plan's other fields are passed only if it has them.
const { writes, stalledTable, ...options } = JSON.parse(plan);
const db = new Level(dir, { compression: false, ...options });
await db.open();
// Opening a pipe that nobody reads never returns: a flush that is slow, without a race.
if (stalledTable !== undefined) execFileSync("mkfifo", [`${dir}/${stalledTable}`]);
for (const { key, valueBytes, sync } of writes) {
  const outcome = await db.put(key, "v".repeat(valueBytes), { sync }).then(
    () => "told",
    () => "failed",
  );
  writeSync(1, `${outcome}\n`);
}
process.kill(process.pid, "SIGKILL");
