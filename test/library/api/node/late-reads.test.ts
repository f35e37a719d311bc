/**
 * What an application gets from the library's lazy getters does not depend on when it reads them.
 * One application is run three ways through the same changes: it reads its ranges' signals at once,
 * only when it needs them, or never.
 */

import { once } from "node:events";
import { describe, expect, test } from "vitest";
import { Prng } from "../../../../src/common/base/prng.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import type { OwnedRange, StorageNode } from "../../../../src/index.ts";
import { localError } from "../../../../src/library/client/errors.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { byCode } from "../../../kit/virtual/nodes.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

const KEYS = ["c", "j", "t"];
const READS = ["early", "late", "never"] as const;
const LOAD_MS = 1_500;
/** Enough for a load that was given up, a reload, and a lease. */
const SETTLE_MS = 3 * LOAD_MS + LEASE_MS;
const SEEDS = Array.from({ length: 12 }, (_, at) => at + 1);

type Read = (typeof READS)[number];
type Change = (scene: Scene) => Promise<unknown>;

/** Background work that is tied to a range's signal, or to `lost` if no signal is ever read. */
interface Job {
  readonly range: OwnedRange;
  readonly keys: Set<string>;
}

function keysOf({ span }: OwnedRange): string[] {
  return KEYS.filter((key) => spanContains(span, Buffer.from(key)));
}

/** Node "a" loads state for each of its ranges and starts a job for it. Node "b" takes ranges. */
class Scene extends World {
  /** Every range that a listener has been given. */
  readonly given: OwnedRange[] = [];
  readonly servedUnloaded = new Set<string>();
  /** Without this check, a late reader first looks at a signal when everything is over. */
  checksAfterLoad = true;
  readonly #loaded = new Set<string>();
  readonly #jobs: Job[] = [];
  readonly #read: Read;
  #isCalling = true;

  constructor(read: Read) {
    super();
    this.#read = read;
  }

  /** Returns as soon as the first `acquired` listener has been called. */
  async start(splitAt: string[] = []): Promise<this> {
    await this.keyspace({ kind: "range", splitAt });
    for (const id of "ab") this.nodes.set(id, await this.join(id));
    const acquired: (range: OwnedRange) => unknown = (range) => this.#load(range);
    this.a.on("acquired", acquired).on("lost", (range) => this.#unload(range));
    this.a.on("warning", () => {}).on("reshaped", ({ before }) => this.given.push(...before));
    await this.ask(this.a);
    await this.until(() => this.given.length > 0);
    for (const key of KEYS) void this.#keepCalling(key);
    return this;
  }

  get a(): StorageNode {
    return this.node("a");
  }

  async give(key: string, nodeId: string, way: "handOver" | "now"): Promise<void> {
    const range = await this.rangeOf(key);
    const items = [{ ...expectedOf(range), nodeId, incarnation: undefined }];
    const how = way === "now" ? { nowWhy: "a test" } : { handOver: true };
    const grant = { group: range.group, items, onlyUnowned: false, ...how };
    await this.cadastre.client.ownership.grant(grant);
  }

  /** The node hears of no renewal for a whole lease. */
  async lapse(): Promise<void> {
    const { ownership } = this.cadastre.client;
    const { renew } = ownership;
    const losing: typeof renew = (...call) =>
      renew(...call).then(() => Promise.reject(localError("TRANSIENT", "lost")));
    Object.assign(ownership, { renew: losing });
    await this.pass(LEASE_MS);
    Object.assign(ownership, { renew });
  }

  /** Lets the jobs look at their signals, and returns what the application has in the end. */
  async outcome() {
    await this.pass(SETTLE_MS);
    this.#working();
    await this.pass(SETTLE_MS);
    this.#isCalling = false;
    return {
      owned: KEYS.filter((key) => this.a.owns("kv", key)),
      loaded: [...this.#loaded].toSorted(byCode),
      working: this.#working(),
      servedUnloaded: [...this.servedUnloaded],
    };
  }

  async #load(range: OwnedRange): Promise<void> {
    this.given.push(range);
    const ends: Promise<unknown>[] = [this.pass(LOAD_MS)];
    if (this.#read === "early") ends.push(once(range.signal, "abort"));
    await Promise.race(ends);
    if ((this.checksAfterLoad || this.#read === "early") && this.#isAborted(range)) return;
    for (const key of keysOf(range)) this.#loaded.add(key);
    this.#jobs.push({ range, keys: new Set(keysOf(range)) });
  }

  #unload(range: OwnedRange): void {
    for (const key of keysOf(range)) {
      this.#loaded.delete(key);
      for (const { keys } of this.#jobs) keys.delete(key);
    }
  }

  #isAborted(range: OwnedRange): boolean {
    return this.#read !== "never" && range.signal.aborted;
  }

  /** A key is listed once for each job that works on it. */
  #working(): string[] {
    const running = this.#jobs.filter(({ range }) => !this.#isAborted(range));
    return running.flatMap(({ keys }) => [...keys]).toSorted(byCode);
  }

  async #keepCalling(key: string): Promise<void> {
    const handler = (): void => void (this.#loaded.has(key) || this.servedUnloaded.add(key));
    while (this.#isCalling) {
      const { epoch } = await this.rangeOf(key);
      await this.a.run({ keyspace: "kv", key, epoch }, handler, { readOnly: true });
      await this.pass(200);
    }
  }
}

const split =
  (key: string): Change =>
  (scene) =>
    scene.askSplit(key, true);
const merge: Change = (scene) => scene.merge(true);
const handOver =
  (key: string): Change =>
  (scene) =>
    scene.give(key, "b", "handOver");
const takeAway =
  (key: string): Change =>
  (scene) =>
    scene.give(key, "b", "now");
const giveBack =
  (key: string): Change =>
  (scene) =>
    scene.give(key, "a", "handOver");
const lapse: Change = (scene) => scene.lapse();
const leave: Change = (scene) => scene.a.leave();
const crash: Change = (scene) => scene.a.abandon();

interface Story {
  readonly name: string;
  readonly splitAt?: string[];
  readonly changes: readonly Change[];
  /** The keys that node "a" has afterwards. */
  readonly owned: readonly string[];
  /** Whether the first range's signal aborts. */
  readonly isLost: boolean;
}

const STORIES: readonly Story[] = [
  { name: "a split and a merge", changes: [split("m"), merge], owned: KEYS, isLost: false },
  {
    name: "a half is handed over",
    changes: [split("m"), handOver("t")],
    owned: ["c", "j"],
    isLost: true,
  },
  {
    name: "a half is taken away",
    changes: [split("m"), takeAway("c")],
    owned: ["t"],
    isLost: true,
  },
  {
    name: "a quarter leaves",
    changes: [split("m"), split("g"), handOver("j")],
    owned: ["c", "t"],
    isLost: true,
  },
  {
    name: "the half that stays is split",
    changes: [split("m"), takeAway("t"), split("g")],
    owned: ["c", "j"],
    isLost: true,
  },
  {
    name: "a merged range is split elsewhere",
    splitAt: ["m"],
    changes: [merge, split("g"), handOver("c")],
    owned: ["j", "t"],
    isLost: true,
  },
  {
    name: "a lapse after two splits",
    changes: [split("m"), split("g"), lapse],
    owned: KEYS,
    isLost: true,
  },
  { name: "a hand-over", changes: [handOver("c")], owned: [], isLost: true },
  {
    name: "a stop after two splits",
    changes: [split("m"), split("g"), leave],
    owned: [],
    isLost: true,
  },
  {
    name: "a crash after two splits",
    changes: [split("m"), split("g"), crash],
    owned: [],
    isLost: true,
  },
];

async function play(scene: Scene, changes: readonly Change[]): Promise<void> {
  for (const change of changes) {
    await change(scene);
    await scene.pass(100);
  }
}

describe.each(STORIES)("$name", ({ changes, isLost, owned, splitAt }) => {
  const expected = { owned, loaded: owned, working: owned, servedUnloaded: [] };

  test.each(READS)("while the range is loading, with signals read %s", async (read) => {
    const scene = await new Scene(read).start(splitAt);
    await play(scene, changes);
    expect(await scene.outcome()).toEqual(expected);
    expect(there(scene.given[0]).signal.aborted).toBe(isLost);
  });

  test.each(READS)("after the range has loaded, with signals read %s", async (read) => {
    const scene = new Scene(read);
    scene.checksAfterLoad = false;
    await scene.start(splitAt);
    await scene.pass(2 * LOAD_MS);
    await play(scene, changes);
    expect(await scene.outcome()).toEqual(expected);
    expect(there(scene.given[0]).signal.aborted).toBe(isLost);
  });

  test("contexts, admissions, routes and fence tokens read late are as those read early", async () => {
    const scene = await new Scene("never").start(splitAt);
    await scene.pass(2 * LOAD_MS);
    const routes = await scene.cadastre.routes("kv");
    const claim = await scene.claim({ key: "c" });
    const request = { keyspace: "kv", key: Buffer.from("c"), epoch: (await scene.rangeOf()).epoch };
    const readers = [0, 1].map(() => {
      const range = there(scene.a.ranges()[0]);
      const route = there(routes.peek("c"));
      const admitted = scene.a.seat.guard(request);
      const admission = there(admitted.ok ? admitted.value : undefined);
      admission.finish();
      return () => [
        range.fenceToken,
        route.descriptor,
        admission.descriptor,
        admission.fenceToken(),
      ];
    });
    const early = structuredClone(there(readers[0])());
    const played = scene.pass(10).then(() => play(scene, changes));
    const seen: Record<string, unknown> = {};
    const calls = ["early", "late"].map(async (read) => {
      const answer = await scene.a.run({ ...claim, operationId: read }, async (context) => {
        if (read === "early") void context.signal;
        await Promise.race([played, scene.pass(2 * LEASE_MS)]);
        seen[read] = [context.signal.aborted, context.fenceToken];
      });
      return answer.ok;
    });
    const [isEarlyAcknowledged, isLateAcknowledged] = await Promise.all(calls);
    await played;
    await scene.outcome();
    expect(isLateAcknowledged).toBe(isEarlyAcknowledged);
    expect(seen["late"]).toEqual(seen["early"]);
    expect(structuredClone(there(readers[1])())).toEqual(early);
  });
});

const RANDOM_CHANGES: readonly Change[] = [
  ...["g", "m", "g", "m"].map(split),
  ...KEYS.flatMap((key) => [handOver(key), takeAway(key), giveBack(key)]),
  merge,
  merge,
  lapse,
];

describe.each(READS)("with signals read %s", (read) => {
  test.each(SEEDS)(
    "random changes leave every owned key loaded and worked on (%i)",
    async (seed) => {
      const prng = Prng.fromSeed(seed);
      const scene = new Scene(read);
      scene.checksAfterLoad = prng.chance(0.5);
      await scene.start();
      for (let count = 0; count < 8; count++) {
        // The cluster rejects what does not fit the map, such as a second split at one key.
        await prng
          .pick(RANDOM_CHANGES)(scene)
          .catch(() => {});
        await scene.pass(prng.pick([0, 20, 200, 2 * LOAD_MS]));
      }
      const { owned, ...rest } = await scene.outcome();
      expect(rest).toEqual({ loaded: owned, working: owned, servedUnloaded: [] });
      const parted = scene.given.filter((range) =>
        keysOf(range).some((key) => !owned.includes(key)),
      );
      expect(parted.filter(({ signal }) => !signal.aborted)).toEqual([]);
    },
  );
});
