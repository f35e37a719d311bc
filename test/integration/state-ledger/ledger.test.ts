// The accounts of test/kit/ledger on real processes (law 60): every fault of faults.ts once, then a
// check of the copies, and an export into a second keyspace. LEDGER_SEED chooses the order of the
// faults and what the callers send. It does not repeat their timing.
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { connect } from "../../../src/index.ts";
import { Auditor } from "../../kit/ledger/auditor.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { outputOf } from "../../kit/processes/child.ts";
import { Cleanups, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { eventually, pace, untilMore, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { hasSettled } from "../../kit/virtual/time.ts";
import { ACCOUNTS, Callers } from "./callers.ts";
import { FAULTS, SERVICE_FAULTS } from "./faults.ts";
import { Fleet, SERVER, type Site } from "./fleet.ts";

const SEED = Number(process.env["LEDGER_SEED"] ?? 1);
const SLOW_LINK_MS = 400;

test.for([
  ["Node nodes", undefined],
  ["sidecars", []],
  ["sidecars with --repeatable", ["--repeatable"]],
] as const)(
  "on %s, every acknowledged order and every due alarm takes effect exactly once",
  { timeout: 900_000 },
  async ([name, sidecarFlags]) => {
    const cluster = await RealCluster.start(1);
    const cleanups = new Cleanups();
    onTestFinished(() => cleanups.run());
    const cadastre = connect(cluster.endpoints, { timeoutMs: 30_000 });
    cleanups.add(() => cadastre.close());
    const site = { cadastre, cleanups, sidecarFlags, endpoint: there(cluster.endpoints[0]) };
    const auditor = new Auditor();
    const prng = Prng.fromSeed(SEED);

    const { callers, fleet } = await open(site, "ledger", 4, auditor, prng);
    await callers.during(() => unparking(fleet, strikeAll(fleet, callers)));
    await callers.untilNoAlarms();
    auditor.close();
    const before = auditor.summary();
    say(`${name}, seed ${SEED}: ${JSON.stringify(before)}`);
    for (const what of ["unknown", "not applied", "repeat acknowledged", "follower", "payment"])
      expect(before[what], what).toBeGreaterThan(0);
    await fleet.untilWhole();
    await cluster.verbs.must("range check --data");

    await setPendingAlarms(callers);
    const folder = path.join(freshFolder(), "export");
    await cluster.verbs.must("data export ledger --to", folder);
    await fleet.stop();
    const copy = await open(site, "copy", 3, auditor, prng);
    expect(await alarmRunsDuringImport(copy.fleet, folder)).toBe(0);
    // The auditor takes the copy for the same accounts, so it must have every entry.
    await copy.callers.untilNoAlarms();
    auditor.close();
    expect(auditor.summary()["alarm"]).toBe(there(before["alarm"]) + 2 * ACCOUNTS.length);
  },
);

async function open(site: Site, keyspace: string, size: number, auditor: Auditor, prng: Prng) {
  const fleet = await Fleet.start(site, keyspace, size);
  // Hooks run last first, so the processes still run.
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") say(await fleet.report());
  });
  return {
    fleet,
    callers: new Callers(fleet, await site.cadastre.routes(keyspace), auditor, prng),
  };
}

async function strikeAll(fleet: Fleet, callers: Callers) {
  // The callers draw from theirs at times that do not repeat.
  const prng = Prng.fromSeed(SEED + 2 ** 31);
  const left = Object.entries({ ...FAULTS, ...(fleet.site.sidecarFlags && SERVICE_FAULTS) });
  const { auditor } = callers;
  while (left.length > 0) {
    const [name, fault] = there(left.splice(prng.nextInteger(0, left.length - 1), 1)[0]);
    const key = prng.pick(ACCOUNTS);
    callers.focus = key;
    await untilMore(10, `entries of ${key}`, () => auditor.floorOf(key));
    const owner = await eventually(`${key} has an owner`, WAIT_MS, () => fleet.ownerOf(key));
    say(`${name}, at ${owner.id} and ${key}`);
    await fault({ fleet, callers, key, owner });
    await fleet.untilWhole();
  }
}

async function unparking(fleet: Fleet, work: Promise<void>) {
  const isOver = hasSettled(work);
  while (!isOver()) {
    for (const rangeId of await fleet.unpark()) say(`range ${rangeId} was parked`);
    await pace(1_000);
  }
  await work;
}

/** Each account gets an alarm with one follower, which cannot commit in the first keyspace. */
async function setPendingAlarms(callers: Callers) {
  for (const [at, key] of ACCOUNTS.entries()) {
    // Most are overdue at the import.
    const delayMs = at === 0 ? 15_000 : 0;
    const plan = {
      delayMs,
      followers: 1,
      failsForMs: 0,
      failsIn: "ledger",
      payee: ACCOUNTS[at + 1],
    };
    await callers.insist(callers.auditor.begin(key, { amount: 1, plan, ending: 200 }));
  }
  await callers.readAll();
  callers.auditor.close(ACCOUNTS.length);
}

/** A slow link to the server keeps the import open for a second after its last entry. */
async function alarmRunsDuringImport(fleet: Fleet, folder: string) {
  const { keyspaces } = fleet.site.cadastre.client;
  await fleet.link("import");
  fleet.setLinks("import", [SERVER], { kind: "held", msMin: SLOW_LINK_MS, msMax: SLOW_LINK_MS });
  const args = ["data", "import", "copy", "--from", folder, "--timeout=30s"];
  const importing = fleet.spawn("import", BINARY, args);
  let runs: number | undefined;
  while (importing.isRunning()) {
    // The count is taken first, so it has no run that began after the import.
    const { alarmRuns } = fleet;
    const listed = (await keyspaces.listKeyspaces({})).keyspaces;
    if (listed.some(({ isImporting }) => isImporting === true)) runs = alarmRuns;
    await pace(50);
  }
  await outputOf(importing);
  return runs;
}

function say(line: string) {
  process.stdout.write(`${new Date().toISOString().slice(11, 23)} ${line}\n`);
}
