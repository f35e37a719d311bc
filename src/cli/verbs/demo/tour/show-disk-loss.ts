// The last act of the tour: the owner of a range with three replicas loses its disk while clients
// write, and the other two copies go on.
import { rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { Client, Descriptor } from "../../../../library/client/index.ts";
import { CliError } from "../../../messages/failure.ts";
import { LocalFleet } from "./local-fleet.ts";
import type { MoveStage } from "./show-move.ts";
import { Writers } from "./writers.ts";

const KEYSPACE_PREFIX = "tour-replicated-";
const COPIES = { replicas: 3, minInSync: 2 } as const;
const LOAD_MS = 1_500;
const WAIT_MS = 90_000;
const POLL_MS = 100;

export interface DiskLossStage extends Pick<MoveStage, "cadastre" | "signal" | "say"> {
  readonly endpoints: readonly string[];
  readonly folder: string;
  /** This port and the next two are for the three nodes. */
  readonly replicaPort: number;
}

/** Calls `readBack` with the running writers, while the two surviving nodes are still up. */
export async function showDiskLoss(
  stage: DiskLossStage,
  leaseMs: number,
  readBack: (writers: Writers) => Promise<void>,
): Promise<void> {
  const { cadastre, endpoints, folder, replicaPort, say, signal } = stage;
  const { ids, keyspace } = await unusedNames(cadastre.client);
  await cadastre.ensureKeyspace(keyspace, { kind: "range", leaseMs, ...COPIES });
  say(`\nStarting storage nodes ${ids.join(", ")} for a range with --replicas 3 --min-in-sync 2.`);
  const fleet = new LocalFleet({ endpoints, keyspace, folder });
  let writers: Writers | undefined;
  try {
    await Promise.all(ids.map((id, at) => fleet.start(id, replicaPort + at)));
    const isCopied = ({ replicas }: Descriptor): boolean =>
      replicas.filter(({ inSync }) => inSync).length === COPIES.replicas;
    await ownerWhen(stage, keyspace, "three copies in sync", isCopied);
    say("  All three copies are in sync, and clients are writing.");
    writers = new Writers(fleet.keyValues(await cadastre.client.routes({ keyspace })));
    await delay(LOAD_MS, undefined, { signal });
    const lost = await ownerWhen(stage, keyspace, "three copies in sync", isCopied);
    say(`Destroying the disk of the owner, ${lost}: SIGKILL, and its data directory is deleted.`);
    await fleet.kill(lost);
    rmSync(fleet.dataDirOf(lost), { recursive: true });
    const isTakenOver = ({ owner }: Descriptor): boolean => owner?.nodeId !== lost;
    const heir = await ownerWhen(stage, keyspace, "a new owner", isTakenOver);
    say(`  ${heir} has taken over. Every write still reaches two disks before it is acknowledged.`);
    await delay(LOAD_MS, undefined, { signal });
    await readBack(writers);
  } finally {
    void writers?.stop();
    await fleet.close();
  }
}

/** A node id is bound to its data directory, so a second tour in one folder needs new ones. */
async function unusedNames(client: Client): Promise<{ keyspace: string; ids: string[] }> {
  const { keyspaces } = await client.keyspaces.listKeyspaces({});
  const earlier = keyspaces.filter(({ name }) => name.startsWith(KEYSPACE_PREFIX)).length;
  const ids = [1, 2, 3].map((number) => `r${COPIES.replicas * earlier + number}`);
  return { keyspace: `${KEYSPACE_PREFIX}${earlier + 1}`, ids };
}

async function ownerWhen(
  { cadastre, signal }: DiskLossStage,
  keyspace: string,
  wanted: string,
  isWanted: (range: Descriptor) => boolean,
): Promise<string> {
  const endMs = performance.now() + WAIT_MS;
  while (performance.now() < endMs) {
    const { descriptor } = (await cadastre.client.directory.lookup({ keyspace, key: "" })).route;
    if (descriptor.owner !== undefined && isWanted(descriptor)) return descriptor.owner.nodeId;
    await delay(POLL_MS, undefined, { signal });
  }
  throw new CliError({
    message: `the range does not have ${wanted} after ${WAIT_MS / 1_000} s`,
    remedy: "run it again when the machine is less busy",
  });
}
