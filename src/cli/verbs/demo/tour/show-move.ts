// An act of the tour: a range moves from one node's disk to another's while clients write.
// It has a keyspace of its own, because the earlier acts keep their data in a shared store.
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { expectedOf } from "../../../../library/client/expected-range.ts";
import type { Cadastre } from "../../../../index.ts";
import type { Move } from "../../../../common/wire/api.ts";
import { CliError } from "../../../messages/failure.ts";
import type { LocalFleet } from "./local-fleet.ts";
import { Writers } from "./writers.ts";

export const LOCAL_KEYSPACE = "tour-local";
const VALUES = 50;
const VALUE_BYTES = 60_000;
/** Slow enough to watch. */
const BYTES_PER_SECOND = 1_000_000;
const SETTLE_MS = 1_000;
const POLL_MS = 100;

const STEPS: Readonly<Record<string, (move: Move) => string>> = {
  copy: ({ fromNodeId, toNodeId }) =>
    `${fromNodeId} sends a snapshot to ${toNodeId}, and serves on.`,
  settle: ({ fromNodeId, toNodeId }) =>
    `${toNodeId} has confirmed the last write and owns the range; ${fromNodeId} forwards to it.`,
  done: ({ fromNodeId }) => `${fromNodeId} has deleted its copy.`,
};

export interface MoveStage {
  readonly cadastre: Cadastre;
  readonly localFleet: LocalFleet;
  /** This port and the next are for the two nodes. */
  readonly localPort: number;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

/** Returns the writers, which are still running. */
export async function showMove(stage: MoveStage, leaseMs: number): Promise<Writers> {
  const { cadastre, localFleet: fleet, localPort, say } = stage;
  const { client } = cadastre;
  await cadastre.ensureKeyspace(LOCAL_KEYSPACE, { kind: "range", replicas: 1, leaseMs });
  say("\nStarting storage nodes x and y, which keep their values on their own disks.");
  await Promise.all([fleet.start("x", localPort), fleet.start("y", localPort + 1)]);
  const values = fleet.keyValues(await client.routes({ keyspace: LOCAL_KEYSPACE }));
  const clientId = randomUUID();
  for (let sequence = 1; sequence <= VALUES; sequence++) {
    await values.put(`large-${sequence}`, "x".repeat(VALUE_BYTES), { clientId, sequence });
  }
  const { route } = await client.directory.lookup({ keyspace: LOCAL_KEYSPACE, key: "" });
  const toNodeId = route.descriptor.owner?.nodeId === "x" ? "y" : "x";
  const megabytes = (VALUES * VALUE_BYTES) / 1e6;
  say(`Moving a range with ${megabytes} MB to node ${toNodeId} at 1 MB/s, while clients write.`);
  const writers = new Writers(values);
  try {
    const pace = { maxBytesPerSecond: BYTES_PER_SECOND, settleMs: SETTLE_MS };
    const range = expectedOf(route.descriptor);
    await narrate(stage, (await client.moves.startMove({ ...range, toNodeId, ...pace })).move);
    return writers;
  } catch (error) {
    void writers.stop();
    throw error;
  }
}

/** Every step of a move has a deadline, so this ends. */
async function narrate({ cadastre, say, signal }: MoveStage, started: Move): Promise<void> {
  for (let step = started.step; step !== "done";) {
    await delay(POLL_MS, undefined, { signal });
    const { move } = await cadastre.client.moves.getMove({ moveId: started.moveId });
    if (move.step === "aborted") throw new CliError({ message: `the move failed: ${move.reason}` });
    const text = move.step === step ? undefined : STEPS[move.step]?.(move);
    if (text !== undefined) say(`  ${move.step}: ${text}`);
    step = move.step;
  }
}
