// Runs the churn and fails if anything keeps growing (docs/internals/testing.md). It is a process
// of its own, because it measures the whole heap.
//
//   node --import ./test/typescript.mjs test/sim/week/main.ts [--hours H] [--round-seconds S]
import { parseArgs } from "node:util";
import { Churn, STORAGE } from "./churn.ts";
import { Growth, LIMITED } from "./growth.ts";
import { measureHeap } from "./heap.ts";

/** Without `--hours`, the run ends as soon as every holder is cleared. */
const SHORT = { warmUpMs: 600_000, intervalMs: 200_000, samplesMin: 4, samplesMax: 14 };
const DAYS = 7;

/** A planted leak of one small entry a round. A run that does not find it proves nothing. */
class Canary {
  readonly #rounds = new Map<number, object>();

  feed(): void {
    this.#rounds.set(this.#rounds.size, this);
  }
}
const CANARY = "Canary.#rounds";

const { values } = parseArgs({
  options: { hours: { type: "string" }, "round-seconds": { type: "string", default: "50" } },
});
const roundMs = Number(values["round-seconds"]) * 1_000;
const dayMs = (Number(values.hours) * 3_600_000) / DAYS;
const plan =
  values.hours === undefined
    ? SHORT
    : { warmUpMs: dayMs, intervalMs: dayMs, samplesMin: DAYS, samplesMax: DAYS };

const [churn, canary, growth] = [new Churn(), new Canary(), new Growth(plan.samplesMin)];
const problems: string[] = [];
await churn.start();
await runAndMeasure(plan.warmUpMs);
for (let samples = 1; samples < plan.samplesMax && leaks().length > 0; samples++)
  await runAndMeasure(plan.intervalMs);
if (!growth.suspects().includes(CANARY)) problems.push("the planted leak was not found");
problems.push(...leaks().map((name) => growth.describe(name)));
process.stdout.write(`${problems.join("\n") || "Everything has levelled off."}\n`, () =>
  process.exit(problems.length === 0 ? 0 : 1),
);

function leaks(): string[] {
  return growth.suspects().filter((name) => name !== CANARY);
}

async function runAndMeasure(ms: number): Promise<void> {
  // Odd and even rounds differ.
  const rounds = 2 * Math.ceil(ms / roundMs / 2);
  for (let round = 0; round < rounds; round++) {
    await churn.round(roundMs);
    canary.feed();
  }
  const { clock } = churn.cluster;
  const sizes = await measureHeap((holder) => holder in LIMITED || holder.startsWith("Growth."));
  for (const holder of sizes.keys()) if (holder.startsWith("Growth.")) sizes.delete(holder);
  // What no field or variable holds is V8's own.
  sizes.delete("process");
  sizes.set("pending timers", { bytes: 0, references: clock.pendingCount });
  growth.add(sizes, churn.roundCount);
  const kib = { heap: 0, limited: 0, disks: await checkDisks() };
  for (const [holder, { bytes }] of sizes) kib[holder in LIMITED ? "limited" : "heap"] += bytes;
  const parts = Object.entries(kib).map(
    ([name, bytes]) => `${name} ${Math.round(bytes / 1_024)} KiB`,
  );
  const when = `round ${churn.roundCount}, minute ${Math.round(clock.nowMs() / 60_000)}`;
  process.stdout.write(`${when}: ${parts.join(", ")}, ${clock.pendingCount} timers\n`);
}

/**
 * Returns the bytes on the servers' disks. A snapshot is the state, which the heap shows, so it is
 * enough that few are kept and that the log stays in proportion to them.
 */
async function checkDisks(): Promise<number> {
  const { cluster } = churn;
  let total = 0;
  for (const id of cluster.ids) {
    const { snapshots, store } = cluster.disk(id);
    for (const { entries, group, snapshot } of store.loaded()) {
      const logBytes = entries.reduce((sum, { payload }) => sum + payload.length, 0);
      const file = await snapshots.openFile({ group, position: snapshot });
      const stateBytes = file?.fileBytes ?? 0;
      await file?.close();
      const count = snapshots.published(group).length + snapshots.received(group).length;
      const logBytesMax =
        2 * Math.max(stateBytes, STORAGE.checkpointBytesMin) + STORAGE.logTrailingBytes;
      if (count > 2 || logBytes > logBytesMax)
        problems.push(
          `server ${id} has ${count} snapshots and ${logBytes} bytes of log of group ${group}`,
        );
      total += logBytes + count * stateBytes;
    }
  }
  return total;
}
