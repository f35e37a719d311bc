/**
 * The storage nodes of a round: their processes come and go, give up ranges now and then, and are
 * looked at all the time: no two of them admit a key at once, and none what the log has taken.
 */

import type { Prng } from "../../src/common/base/prng.ts";
import { CoordinationError } from "../../src/library/client/errors.ts";
import { EpochMap } from "../../src/library/fence/epochs/epoch-map.ts";
import type { RevisionChanges } from "../../src/common/wire/api.ts";
import { delay } from "../kit/processes/waiting.ts";
import { OneOwnerChecker } from "../sim/checkers/p16-one-owner.ts";
import { ChaosOwner } from "./chaos-owner.ts";
import { ClientWays } from "./client-ways.ts";
import type { Injected, OwnersField } from "./faults/disturbance.ts";
import { DeafGuard } from "./faults/planted.ts";
import type { RoundHistory } from "./checks/round-history.ts";
import type { Passage } from "./faults/tcp-proxy.ts";
import { servedThoughTaken } from "./checks/taken.ts";
import { type Violation, violationOf } from "./checks/violation.ts";

export interface OwnersOptions {
  readonly nodeIds: readonly string[];
  /** For each new process. */
  readonly presentEndpoints: () => readonly string[];
  /** Where there may be servers while the round lasts. */
  readonly possibleEndpoints: readonly string[];
  readonly history: RoundHistory;
  readonly prng: Prng;
  /** Planted: the first of them goes on serving whatever it has lost. */
  readonly isFirstDeaf: boolean;
}

interface Node {
  readonly nodeId: string;
  readonly memory: EpochMap;
  readonly ways: ClientWays;
  readonly deaf: DeafGuard | undefined;
  /** Its processes so far. */
  starts: number;
  /** undefined: killed, or not registered yet. */
  process: ChaosOwner | undefined;
}

const SAMPLE_MS = 10;
const RELEASE_EVERY_MS = 700;
const RELEASE_CHANCE = 0.2;
const REGISTER_AGAIN_MS = 300;
const BOOT_ID = "1".padStart(32, "0");
/** What is wrong stays wrong at the next look. */
const VIOLATIONS_MAX = 5;

export class Owners implements OwnersField {
  readonly #options: OwnersOptions;
  #nodes: readonly Node[] = [];
  readonly #checker: OneOwnerChecker;
  readonly #ending = new AbortController();
  readonly #running: Promise<void>[] = [];

  constructor(options: OwnersOptions) {
    this.#options = options;
    // How long the group's side of a lease lasts only the group knows.
    const service = (): undefined => undefined;
    this.#checker = new OneOwnerChecker({ nowMs: () => performance.now(), service });
  }

  /** Resolves when every node has registered. */
  async start(): Promise<void> {
    const { isFirstDeaf, possibleEndpoints, nodeIds, prng } = this.#options;
    this.#nodes = await Promise.all(
      nodeIds.map(async (nodeId, at) => {
        const ways = await ClientWays.start(possibleEndpoints, prng);
        const deaf = isFirstDeaf && at === 0 ? new DeafGuard() : undefined;
        return { nodeId, memory: new EpochMap(), ways, deaf, starts: 0, process: undefined };
      }),
    );
    await Promise.all(this.#nodes.map((node) => this.#startProcess(node, true)));
    this.#running.push(this.#sampleAll(), this.#releaseSome());
  }

  /** The nodes that have had no renewal answered since, each with its last error. */
  unrenewedSince(timeMs: number): string[] {
    return this.#nodes
      .filter(({ process }) => (process?.renewedAtMs ?? 0) <= timeMs)
      .map(({ nodeId, process }) => `${nodeId} (${process?.lastFailure ?? "not registered"})`);
  }

  /** The log has moved on: what it has taken from an owner that one no longer serves. */
  onRevision(changed: RevisionChanges): void {
    for (const violation of servedThoughTaken(changed, this.#living())) this.#complain(violation);
  }

  async kill(prng: Prng): Promise<Injected | undefined> {
    const alive = this.#nodes.filter(({ process }) => process !== undefined);
    if (alive.length === 0) return undefined;
    const node = prng.pick(alive);
    const hasLock = prng.chance(0.5);
    const { process } = node;
    node.process = undefined;
    await process?.kill();
    return {
      what: `${node.nodeId}, the next one ${hasLock ? "with" : "without"} proof`,
      // It may take as long as the faults do.
      heal: () => void this.#running.push(this.#startProcess(node, hasLock)),
    };
  }

  impose(prng: Prng, passage: Passage): Injected {
    const node = prng.pick(this.#nodes);
    return { what: node.nodeId, heal: node.ways.impose(passage) };
  }

  /** Every process gives up what it holds, if it can tell the directory, and ends. */
  async close(): Promise<void> {
    this.#ending.abort();
    await Promise.all(this.#running);
    await Promise.all(this.#living().map((process) => process.close()));
    await Promise.all(this.#nodes.map(({ ways }) => ways.close()));
  }

  async #startProcess(node: Node, hasLock: boolean): Promise<void> {
    const { history, presentEndpoints } = this.#options;
    const { deaf, memory, nodeId, ways } = node;
    const { signal } = this.#ending;
    while (!signal.aborted) {
      const name = `${nodeId}-${++node.starts}`;
      const lock = { bootId: BOOT_ID, lockFile: `1:${Number(nodeId.replace(/\D/g, ""))}` };
      const start = hasLock
        ? { ...lock, startCount: node.starts, lockSurvivesClose: true }
        : undefined;
      const { channels } = ways;
      const shared = { endpoints: presentEndpoints(), channels, history, signal, deaf };
      const process = { name, nodeId, memory, start, ...shared };
      try {
        node.process = await ChaosOwner.start(process);
        return;
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        await delay(REGISTER_AGAIN_MS);
      }
    }
  }

  async #sampleAll(): Promise<void> {
    while (!this.#ending.signal.aborted) {
      for (const process of this.#living()) {
        const violation = violationOf(() => this.#checker.onRan(process));
        if (violation !== undefined) this.#complain(violation);
      }
      await delay(SAMPLE_MS);
    }
  }

  async #releaseSome(): Promise<void> {
    const { prng } = this.#options;
    while (!this.#ending.signal.aborted) {
      await delay(RELEASE_EVERY_MS * 2 * prng.nextFraction());
      const living = this.#living();
      if (living.length === 0) continue;
      try {
        await prng.pick(living).release(() => prng.chance(RELEASE_CHANCE));
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
      }
    }
  }

  #living(): readonly ChaosOwner[] {
    return this.#nodes.flatMap(({ process }) => process ?? []);
  }

  #complain(violation: Violation): void {
    const { violations } = this.#options.history;
    if (violations.length < VIOLATIONS_MAX) violations.push(violation);
  }
}
