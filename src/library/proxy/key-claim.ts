/**
 * A node's claim of its key rules for one keyspace (decision 0084). A middleware is made after its
 * node has joined, so it serves nothing until the cluster has compared its rules with those of the
 * running nodes. Even a request in which it finds no key may have one for them.
 */

import { ruleSetId } from "../../common/base/key-rules.ts";
import type { Owner, Refusal } from "../../common/wire/api.ts";
import { KEY_RULES_REPORT_MS } from "../../common/wire/rpcs/cluster/problems.ts";
import { asCoordinationError, type CoordinationError } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import type { Host } from "../host/host.ts";
import type { KeySource } from "../request/key/reader.ts";
import { keyRulesOf } from "../request/key/rules.ts";

const RETRY_MS = 500;

export interface ClaimingNode {
  /** It has begun to leave, or has stopped. */
  readonly isStopping: () => boolean;
  /** Has it leave, and report the error in its `stopped` event. */
  readonly fail: (error: Error) => void;
  readonly warn: (error: unknown) => void;
}

interface Parts extends ClaimingNode {
  readonly host: Pick<Host, "client" | "timers">;
  readonly owner: Owner;
  readonly keyspace: string;
  /** The `key` of `join`, which the registration has checked. */
  readonly registered: KeySource | readonly KeySource[] | undefined;
  readonly stopped: AbortSignal;
}

export class KeyRuleClaim {
  /** Whether the node's proxies may serve by their rules. */
  isCleared = false;
  /** Why they may not, once the cluster has said so. */
  objection: Refusal | undefined;
  /** Resolves when the claim has been cleared or has finally failed. */
  readonly decided: Promise<void>;
  readonly #decide: () => void;
  readonly #parts: Parts;
  readonly #sources: KeySource[] = [];
  /** By rival: what was left of its session at the last attempt. */
  readonly #remainingMsOf = new Map<string | undefined, number>();
  /** What the node has to claim. Empty: nothing, as its rules are registered or not comparable. */
  #wanted: readonly string[] = [];
  #claimed: readonly string[] = [];
  /** The node may have asked to be given no ranges, because of a rival. */
  #isDrained = false;
  #isRunning = false;
  #isRevoked = false;

  constructor(parts: Parts) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.decided = promise;
    this.#decide = resolve;
    this.#parts = parts;
  }

  /** Takes valid sources. More rules make no new rival, so a claim that is cleared stays so. */
  add(key: KeySource | readonly KeySource[]): void {
    this.#sources.push(...[key].flat());
    const rules = keyRulesOf(this.#sources) ?? [];
    const registered = this.#parts.registered && keyRulesOf(this.#parts.registered);
    const isCovered = registered && registered.every((rule) => rules.includes(rule));
    this.#wanted = isCovered ? [] : rules;
    if (this.#wanted.length === 0 && this.objection === undefined) this.#clear();
    if (!this.#isRunning) void this.#run();
  }

  /** From now on, the node's proxies serve nothing. */
  revoke(objection: Refusal): void {
    this.#isRevoked = true;
    this.isCleared = false;
    this.objection ??= objection;
    this.#decide();
  }

  async #run(): Promise<void> {
    const { host, stopped } = this.#parts;
    this.#isRunning = true;
    // An application mounts its middlewares in one turn, and only all of them are its rules.
    let pauseMs: number | undefined = 0;
    while (pauseMs !== undefined && this.#hasWork) {
      await sleep(host.timers, pauseMs, stopped);
      if (stopped.aborted) break;
      pauseMs = await this.#claim().then(
        () => 0,
        (error: unknown) => this.#onFailure(asCoordinationError(error)),
      );
    }
    this.#isRunning = false;
    this.#decide();
  }

  get #hasWork(): boolean {
    return this.#isDrained || ruleSetId(this.#wanted) !== ruleSetId(this.#claimed);
  }

  async #claim(): Promise<void> {
    const { host, isStopping, keyspace, owner, stopped: signal } = this.#parts;
    const { ownership } = host.client;
    const rules = this.#wanted;
    await ownership.claimKeyRules({ owner, keyspace, rules }, { signal });
    this.#claimed = rules;
    this.#clear();
    if (this.#isDrained && !isStopping())
      await ownership.drainNode({ ...owner, undrain: true }, { signal });
    this.#isDrained = false;
  }

  /** Returns the pause before the next attempt. undefined: there is none. */
  async #onFailure(error: CoordinationError): Promise<number | undefined> {
    const { field, metadata } = error.refusal;
    if (this.#parts.stopped.aborted) return undefined;
    if (metadata["cause"] === "keyRules") return await this.#onRival(error);
    // The cluster is not upgraded yet, and compares nothing. An old server lacks the method.
    const isUnknown = metadata["grpc_status"] === "UNIMPLEMENTED" || field === "method";
    if (isUnknown || metadata["cause"] === "clusterVersion") {
      this.#clear();
      return KEY_RULES_REPORT_MS;
    }
    return error.retry === "never" ? this.#fail(error) : RETRY_MS;
  }

  /** A rival that has crashed or is leaving is waited for. One that renews its session has won. */
  async #onRival(error: CoordinationError): Promise<number | undefined> {
    const { host, owner, stopped: signal, warn } = this.#parts;
    const { metadata } = error.refusal;
    const remainingMs = Number(metadata["session_remaining_ms"]);
    const earlierMs = this.#remainingMsOf.get(metadata["subject"]) ?? Infinity;
    if (remainingMs > earlierMs) return this.#fail(error);
    this.#remainingMsOf.set(metadata["subject"], remainingMs);
    this.objection = error.refusal;
    if (this.#isDrained) return RETRY_MS;
    this.#isDrained = true;
    warn(error);
    await host.client.ownership.drainNode(owner, { signal }).catch(warn);
    return RETRY_MS;
  }

  #fail(error: CoordinationError): undefined {
    this.revoke(error.refusal);
    this.#parts.fail(error);
  }

  #clear(): void {
    if (this.#isRevoked) return;
    this.isCleared = true;
    this.objection = undefined;
    this.#decide();
  }
}
