// Every mistake with disks: the servers, node b's directory and node b's store are each right,
// empty, older or another cluster's. The balancer is kept busy, and then everything is put back.
import { type Image, NOT_FOUND, Site, UNSERVED } from "./site.ts";

export const STATES = ["right", "empty", "older", "other"] as const;
export type State = (typeof STATES)[number];

export interface Mistake {
  readonly replicas: 1 | 3;
  readonly servers: State;
  readonly directory: State;
  readonly store: State;
}

/** "missing": a stored key is not found. "old": an old value is served under `healthy`. */
export type Harm = "missing" | "old" | "lost";

const IDS = "abcd";
const ROUNDS = 10;
const ROUND_MS = 8_000;

type Images = Readonly<Record<State, Image | undefined>>;
const IMAGES = new Map<number, Promise<Images>>();

/** The combinations that do harm, as docs/reference/recovery.md lists them. */
export function expectedHarms({ directory, servers, store }: Mistake): Harm[] {
  if (directory !== store) return [];
  if (servers === "empty" && store === "empty") return ["missing", "lost"];
  return servers === "other" && store === "other" ? ["lost"] : [];
}

export function mistakes(replicas: Mistake["replicas"]): Mistake[] {
  return STATES.flatMap((servers) =>
    STATES.flatMap((directory) => STATES.map((store) => ({ replicas, servers, directory, store }))),
  );
}

function optionsOf(replicas: number) {
  return { keyspace: { replicas, minInSync: 1, partitions: 12 } };
}

/** Between the older image and the right one, ranges move to b and every key is overwritten. */
async function imagesOf(replicas: number): Promise<Images> {
  const other = await Site.filled(IDS, optionsOf(replicas), "other");
  await other.kill();
  const site = await Site.filled(IDS, optionsOf(replicas));
  const older = site.image();
  await site.drain("a");
  await site.writeAll("second");
  await site.cli("node undrain a");
  await site.untilHealthy();
  await site.kill();
  return { right: site.image(), empty: undefined, older, other: other.image() };
}

/** Returns the harms that the mistake has done, in order. */
export async function commit({ directory, replicas, servers, store }: Mistake): Promise<Harm[]> {
  if (!IMAGES.has(replicas)) IMAGES.set(replicas, imagesOf(replicas));
  const images = await (IMAGES.get(replicas) as Promise<Images>);
  // Its clients must not have the ids of those that the images remember.
  const site = new Site({ ...optionsOf(replicas), seed: 1 });
  site.putServers(images.right);
  for (const id of IDS) {
    site.putDirectory(id, images.right);
    site.putStore(id, images.right);
    site.start(id);
  }
  await site.untilRead("second");
  // Nodes c and d keep running through the mistake.
  await site.kill("ab");
  const right = site.image();
  if (servers !== "right") site.putServers(images[servers]);
  if (directory !== "right") site.putDirectory("b", images[directory]);
  if (store !== "right") site.putStore("b", images[store]);
  for (const id of "ab") site.start(id);

  const harms = new Set<Harm>();
  const acknowledged = await keepBusy(site, harms);

  await site.kill("b");
  if (servers !== "right") site.putServers(right);
  if (directory !== "right") site.putDirectory("b", right);
  if (store !== "right") site.putStore("b", right);
  site.start("b");
  const values = await recover(site);
  if (values.some((value, at) => !acknowledged[at]?.includes(value))) harms.add("lost");
  await site.kill();
  return [...harms];
}

/**
 * Reads and writes while one node after the other is drained. Returns for each key its last
 * acknowledged value, and those of later writes whose outcome is unknown.
 */
async function keepBusy(site: Site, harms: Set<Harm>): Promise<string[][]> {
  let allowed: string[][] | undefined;
  for (let round = 0; round < ROUNDS; round++) {
    const drained = IDS[(round >> 1) % IDS.length];
    await site.cli(`node ${round % 2 === 0 ? "drain" : "undrain"} ${drained}`);
    await site.pass(ROUND_MS);
    const isHealthy = (await site.verdict()).verdict === "healthy";
    const values = await site.readAll();
    const current = (allowed ??= values.map(() => ["second"]));
    if (values.includes(NOT_FOUND)) harms.add("missing");
    const isOld = (value: string, at: number) =>
      value !== UNSERVED && !current[at]?.includes(value);
    if (isHealthy && values.some(isOld)) harms.add("old");
    if (round % 3 !== 1) continue;
    const value = `round ${round}`;
    const outcomes = await site.tryWrites(value);
    allowed = current.map((before, at) => (outcomes[at] === value ? [value] : [...before, value]));
  }
  return allowed ?? [];
}

/** Waits until every key is served. The operator does what `status` says. */
async function recover(site: Site): Promise<string[]> {
  let values: string[] = [];
  await site.until(async () => {
    await site.pass(2_000);
    const { kinds, problems, verdict } = await site.verdict();
    if (kinds.includes("stateLost servers")) await site.restore(await site.backup());
    if (problems.some(({ remedy }) => remedy.includes("re-onboard")))
      await site.cli("node re-onboard b --yes");
    values = await site.readAll();
    return verdict === "healthy" && !values.includes(UNSERVED);
  }, 180_000);
  return values;
}
