/**
 * One round: everybody works, disturbances come and go, then all is healed and must serve again in
 * time, then everybody stops, and the judge looks at what they were told. A long run is made of
 * many rounds on the same cluster, so that what must be remembered of it is bounded.
 */

import { utf8ToBytes } from "../../src/common/base/bytes.ts";
import { Prng } from "../../src/common/base/prng.ts";
import { asCoordinationError, CoordinationError } from "../../src/library/client/errors.ts";
import { grpcChannel } from "../../src/library/client/grpc/grpc-channel.ts";
import { realClient } from "../kit/processes/clients.ts";
import { delay } from "../kit/processes/waiting.ts";
import { watchScopes } from "../sim/actors/watcher.ts";
import type { Operation } from "./history/judge.ts";
import type { Calls, OutcomeCounts } from "./calls.ts";
import type { ChaosCluster } from "./chaos-cluster.ts";
import type { Disturbance, Field } from "./faults/disturbance.ts";
import { judgeRound } from "./checks/judge.ts";
import { LoadClient } from "./load-client.ts";
import { LoadWatcher } from "./load-watcher.ts";
import { MemberChanges } from "./faults/member-changes.ts";
import { Owners } from "./owners.ts";
import { lyingChannels, type Planted } from "./faults/planted.ts";
import { RoundHistory } from "./checks/round-history.ts";
import { openersOf, scheduleOf, type Step } from "./faults/schedule.ts";
import type { Violation } from "./checks/violation.ts";
import { processTimers } from "../../src/library/client/grpc/process-time.ts";
import { WitnessedMap } from "./checks/witnessed-map.ts";

export interface RoundOptions {
  readonly cluster: ChaosCluster;
  /** Counts the rounds of a run: names of storage nodes and clients are never used again. */
  readonly round: number;
  readonly seed: number;
  readonly durationMs: number;
  readonly disturbances: readonly Disturbance[];
  /** The liars of this round (none). */
  readonly planted?: readonly Planted[] | undefined;
  readonly say: (line: string) => void;
}

export interface RoundReport {
  readonly operations: ReadonlyMap<string, OutcomeCounts>;
  readonly faults: ReadonlyMap<string, number>;
  /** That are through. */
  readonly memberChanges: number;
  /** From the last healing until everything was served again. */
  readonly recoveredAfterMs: number;
  readonly revisions: number;
  readonly violations: readonly Violation[];
}

export const KEYSPACE = "chaos";
const SPLITS = 47;
const LEASE_MS = 3_000;
/** Two faults at a time hold up most of them most of the time. */
const CLIENTS = 20;
const NODES = 4;
/**
 * After the last fault: an election, a restarted server's start, and one lease of a storage node
 * that comes back without a proof, on a machine that has other work as well.
 */
export const RECOVERY_MS = 20_000;
const SWEEP_MS = 500;

/** Makes what all rounds of a run share. */
export async function prepareKeyspace(endpoints: readonly string[]): Promise<void> {
  const client = realClient(endpoints, "chaos-admin");
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  const lease = { leaseDurationMs: LEASE_MS, renewIntervalMs: LEASE_MS / 3 } as const;
  await client.keyspaces.createKeyspace({ name: KEYSPACE, ...kind, dataKind: "none", ...lease });
  await client.keyspaces.defineRanges({ keyspace: KEYSPACE, splitKeys: KEYS.slice(1) });
  client.close();
}

const KEYS: readonly Uint8Array[] = Array.from({ length: SPLITS + 1 }, (_, at) =>
  utf8ToBytes(at === 0 ? "" : String.fromCharCode(97 + (at >> 1)) + (at % 2 === 0 ? "" : "n")),
);

export class Round {
  readonly #options: RoundOptions;
  readonly #prng: Prng;
  readonly #history = new RoundHistory();
  readonly #map = new WitnessedMap();
  readonly #owners: Owners;
  readonly #watchers: readonly LoadWatcher[];
  readonly #clients: readonly LoadClient[];
  readonly #working = new AbortController();
  readonly #watching = new AbortController();
  readonly #witnessing = new AbortController();
  readonly #faults = new Map<string, number>();

  constructor(options: RoundOptions) {
    const { cluster, planted = [], round, seed } = options;
    const { endpoints, possibleEndpoints } = cluster;
    this.#options = options;
    this.#prng = Prng.fromSeed(seed);
    // Of the servers that are there when the round begins, none may be left at its end.
    const presentEndpoints = (): readonly string[] => cluster.endpoints;
    const shared = { presentEndpoints, history: this.#history, keyspace: KEYSPACE };
    const drawn = (): Prng => Prng.fromSeed(this.#prng.nextUint32());
    const nodeIds = Array.from({ length: NODES }, (_, at) => `node-${round}-${at + 1}`);
    const isFirstDeaf = planted.includes("second-owner");
    const ofOwners = { possibleEndpoints, nodeIds, isFirstDeaf };
    this.#owners = new Owners({ ...shared, ...ofOwners, prng: drawn() });
    this.#watchers = watchScopes(nodeIds).map(({ keyspace, ...scope }, at) => {
      const name = `watcher-${round}-${at + 1}`;
      const here = keyspace === undefined ? scope : { ...scope, keyspace: KEYSPACE };
      return new LoadWatcher({ ...shared, name, scope: here, prng: drawn() });
    });
    this.#clients = Array.from({ length: CLIENTS }, (_, at) => {
      const name = `client-${round}-${at + 1}`;
      const lies = { planted, staleServer: endpoints[0], losesGrants: at === 0 };
      const channels = lyingChannels(lies, grpcChannel);
      const own = { name, keys: KEYS, nodeIds, channels, prng: drawn() };
      return new LoadClient({ ...shared, ...own });
    });
  }

  async run(): Promise<RoundReport> {
    const witnessing = this.#witness();
    await this.#whenTrue("the witness has begun", () => this.#map.startRevision !== undefined);
    await this.#owners.start();
    const { signal } = this.#working;
    const working = [...this.#clients.map((client) => client.run(signal)), this.#sweep(signal)];
    const watching = this.#watchers.map((watcher) => watcher.run(this.#watching.signal));
    const members = await this.#disturb();
    const healedAtMs = performance.now();
    await this.#recover(healedAtMs);
    const recoveredAfterMs = performance.now() - healedAtMs;
    this.#working.abort();
    await Promise.all(working);
    await this.#owners.close();
    await this.#finish();
    this.#watching.abort();
    await Promise.all(watching);
    // They may have been told of more meanwhile, which only the witness can confirm.
    const goal = Math.max(...this.#watchers.map(({ toldMost }) => toldMost));
    await this.#whenTrue(`the witness is at ${goal}`, () => this.#map.revision >= goal, "watch");
    this.#witnessing.abort();
    await witnessing;
    return this.#report(recoveredAfterMs, members);
  }

  #report(recoveredAfterMs: number, members: MemberChanges): RoundReport {
    const { calls, operations, reads, violations, watches } = this.#history;
    const judged = { map: this.#map, operations: operations.list, reads, watches };
    for (const operation of operations.list) countHold(calls, operation);
    for (const [what, count] of members.completed) {
      for (let one = 0; one < count; one++) calls.count(what, "applied");
    }
    const told = [...violations, ...members.violations, ...calls.violations];
    const found = [...told, ...judgeRound(judged)];
    return {
      operations: calls.counts,
      faults: this.#faults,
      memberChanges: [...members.completed.values()].reduce((sum, count) => sum + count, 0),
      recoveredAfterMs,
      revisions: this.#map.versions.revisions.length,
      violations: found,
    };
  }

  /** The one watch that everything else is held against. */
  async #witness(): Promise<void> {
    const { signal } = this.#witnessing;
    const { endpoints } = this.#options.cluster;
    // It outlives all of these servers, so it must follow the members as a user's client does.
    const name = `witness-${this.#options.round}`;
    const client = realClient(endpoints, name, grpcChannel, processTimers);
    let resumeToken: Uint8Array | undefined;
    let lastError: string | undefined;
    while (!signal.aborted) {
      try {
        await client.directory.lookup({ keyspace: KEYSPACE, key: new Uint8Array(0) }, { signal });
        const input = { resumeToken, failIfCompacted: true, everyRevision: true };
        for await (const frame of client.watch(input, { signal })) {
          resumeToken = frame.resumeToken;
          this.#map.onFrame(frame);
          if (frame.kind !== "changes") continue;
          for (const changed of frame.revisions) this.#owners.onRevision(changed);
        }
      } catch (error) {
        // A server that was started anew may not reach back so far; another one does.
        if (!(error instanceof CoordinationError)) throw error;
        if (error.message !== lastError && !signal.aborted) {
          this.#options.say(`the witness waits at ${this.#map.revision}: ${error.message}`);
        }
        lastError = error.message;
        await delay(50);
      }
    }
    client.close();
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#history.calls.sweep();
      await delay(SWEEP_MS);
    }
  }

  // ---- Disturbances

  /** Until all is healed, and the members are no more about to change. */
  async #disturb(): Promise<MemberChanges> {
    const { cluster, durationMs, disturbances, say, seed } = this.#options;
    const names = disturbances.map(({ name }) => name);
    const changes = disturbances.filter(({ needsSpare }) => needsSpare).map(({ name }) => name);
    const first = openersOf(changes, seed).toReversed();
    const healedAtMs = performance.now() + durationMs;
    const members = new MemberChanges({ cluster, healedAtMs, say });
    const steps = scheduleOf({ seed, durationMs, names, first }).map(async (step) => {
      await delay(step.atMs);
      await this.#carryOut(step, members);
    });
    await Promise.all([...steps, delay(durationMs)]);
    return members;
  }

  async #carryOut({ name, forMs, seed }: Step, members: MemberChanges): Promise<void> {
    const { cluster, disturbances, say } = this.#options;
    const disturbance = disturbances.find((one) => one.name === name);
    const field: Field = { cluster, owners: this.#owners, members };
    const untilMs = performance.now() + forMs;
    const injected = await disturbance?.inject(field, Prng.fromSeed(seed));
    if (injected === undefined) return;
    const lasts = disturbance?.kind === "fault";
    say(`${name}${lasts ? ` for ${forMs} ms` : ""}: ${injected.what}`);
    if (lasts) await delay(Math.max(0, untilMs - performance.now()));
    await injected.heal();
    if (injected.hasBitten?.() === false) return say(`${name} has not bitten`);
    this.#faults.set(name, (this.#faults.get(name) ?? 0) + 1);
  }

  // ---- The end

  /** Every server answers for itself, grants are given, and every storage node renews. */
  async #recover(healedAtMs: number): Promise<void> {
    const { cluster } = this.#options;
    const unrenewed = (): string[] => this.#owners.unrenewedSince(healedAtMs);
    await Promise.all([
      ...cluster.endpoints.map((endpoint) =>
        this.#whenTrue(`${endpoint} answers linearizable reads`, () => answers(endpoint)),
      ),
      this.#whenTrue("a grant is given", () => this.#history.grantedAtMs > healedAtMs),
      this.#whenTrue(
        () => `every storage node renews; these do not: ${unrenewed().join("; ")}`,
        () => unrenewed().length === 0,
      ),
    ]);
  }

  /** Reads the map a last time, and waits until every watch has been told of everything. */
  async #finish(): Promise<void> {
    const revision = await this.#listAll().catch((error: unknown) => {
      const what = `no last list: ${asCoordinationError(error).message}`;
      this.#history.violations.push({ check: "recovery", what });
    });
    if (revision === undefined) return;
    const goal = Math.max(revision, this.#history.toldRevision);
    await Promise.all([
      this.#whenTrue(`the witness is at ${goal}`, () => this.#map.revision >= goal, "watch"),
      ...this.#watchers.map((watcher) =>
        this.#whenTrue(`${watcher.name} is at ${goal}`, () => watcher.toldTo >= goal, "watch"),
      ),
    ]);
    const counted = this.#map.versions.mapAt(this.#map.keyspaceIds.get(KEYSPACE) ?? 0, revision);
    if (counted.length === KEYS.length) return;
    const what = `the last list has ${KEYS.length} ranges, the watches ${counted.length}`;
    this.#history.violations.push({ check: "watch", what });
  }

  async #listAll(): Promise<number> {
    const read = { kind: "linearizable" } as const;
    const request = { keyspace: KEYSPACE, read };
    const startedAt = performance.now();
    const options = { deadlineMs: RECOVERY_MS };
    const client = realClient(this.#options.cluster.endpoints, `last-${this.#options.round}`);
    const listing = client.directory.listRanges(request, options);
    const answer = await listing.finally(() => client.close());
    const endedAt = performance.now();
    this.#history.reads.push({
      client: "the last list",
      method: "listRanges",
      request,
      answer,
      startedAt,
      endedAt,
      isDirect: false,
    });
    if (answer.ranges.length !== KEYS.length) {
      const what = `the last list has ${answer.ranges.length} of ${KEYS.length} ranges`;
      this.#history.violations.push({ check: "reads", what });
    }
    return answer.header.revision;
  }

  async #whenTrue(
    what: string | (() => string),
    look: () => Promise<boolean> | boolean,
    check: "recovery" | "watch" = "recovery",
  ): Promise<void> {
    const endMs = performance.now() + RECOVERY_MS;
    while (!(await look())) {
      if (performance.now() > endMs) {
        const late = `not within ${RECOVERY_MS} ms: ${typeof what === "string" ? what : what()}`;
        this.#history.violations.push({ check, what: late });
        return;
      }
      await delay(50);
    }
  }
}

/** What seats have asked of their own accord. */
function countHold(calls: Calls, operation: Operation): void {
  if (operation.kind !== "accept" && operation.kind !== "release") return;
  calls.count(operation.kind, OUTCOME_OF[operation.outcome.kind]);
}

const OUTCOME_OF = { done: "applied", refused: "notApplied", unknown: "unknown" } as const;

async function answers(endpoint: string): Promise<boolean> {
  const channel = grpcChannel(endpoint);
  const request = { keyspace: KEYSPACE, key: new Uint8Array(0), read: LINEARIZABLE };
  const answer = await channel.services.directory.lookup(request, { timeoutMs: 1_000 });
  channel.close();
  return answer.ok;
}

const LINEARIZABLE = { kind: "linearizable" } as const;
