/**
 * A connection's copy of the cluster's caller secret (decision 0140). It is asked for once, and
 * again after a restore, which may have lost it, or when a proof has been refused.
 */

import { generationOf, type Revision } from "../../../common/base/brands.ts";
import type { CallerSecretAnswer } from "../../../common/wire/api.ts";
import { hasSecret, secretOfKeyspace } from "../../../common/wire/rpcs/cluster/caller-secret.ts";
import { CoordinationError } from "../errors.ts";
import type { Clock, Timers } from "../ports.ts";
import type { ClientDirectory } from "../requests.ts";
import { limited } from "../wait.ts";

/** A caller with a saved map must reach its nodes even if the cluster is unavailable. */
const WAIT_MS = 1_000;
/** However many requests are denied, a connection asks at most so often. */
const DENIED_PAUSE_MS = 1_000;
const KEYSPACES_MAX = 10_000;

export interface SecretWorld {
  readonly client: { readonly directory: ClientDirectory };
  readonly clock: Clock;
  readonly timers: Timers;
}

const copies = new WeakMap<SecretWorld["client"], CallerSecret>();

export class CallerSecret {
  readonly #world: SecretWorld;
  readonly #byKeyspace = new Map<string, string | undefined>();
  /** From saved maps, by keyspace. They may be of another cluster, so they check no proof. */
  readonly #saved = new Map<string, string>();
  #latest: CallerSecretAnswer | undefined;
  /** Of the last answer with a secret. */
  #generation = -1;
  #asking: Promise<void> | undefined;
  #waiting: Promise<unknown> | undefined;
  #endedAtMs = -Infinity;
  /** Whether the last call has ended with an answer. */
  #isAnswered = false;
  #wasDenied = false;

  private constructor(world: SecretWorld) {
    this.#world = world;
  }

  static of(world: SecretWorld): CallerSecret {
    const copy = copies.get(world.client) ?? new CallerSecret(world);
    copies.set(world.client, copy);
    return copy;
  }

  /** The last answer, for a router to pass on. */
  get latest(): CallerSecretAnswer | undefined {
    return this.#latest;
  }

  /** Whether a first call has ended, with or without an answer. */
  get wasTried(): boolean {
    return this.#endedAtMs > -Infinity;
  }

  /** Whether a node has ever asked this connection for a proof. */
  get wasDenied(): boolean {
    return this.#wasDenied;
  }

  /** Whether we have the secret of the generation to which this epoch or revision belongs. */
  covers(revision: number): boolean {
    return generationOf(revision as Revision) <= this.#generation;
  }

  ofKeyspace(keyspace: string): string | undefined {
    const known = this.#byKeyspace.get(keyspace);
    if (known !== undefined || this.#latest === undefined) return known;
    if (this.#byKeyspace.size >= KEYSPACES_MAX) this.#byKeyspace.clear();
    const secret = secretOfKeyspace(this.#latest, keyspace);
    this.#byKeyspace.set(keyspace, secret);
    return secret;
  }

  /** For making a proof. Until the cluster has answered, that of a saved map will do. */
  forSending(keyspace: string): string | undefined {
    return this.#latest === undefined ? this.#saved.get(keyspace) : this.ofKeyspace(keyspace);
  }

  restore(keyspace: string, secret: string): void {
    this.#saved.set(keyspace, secret);
  }

  /** As `renew`, unless the copy covers the revision. */
  refresh(revision: number, pauseMs: number): void {
    if (!this.covers(revision)) this.renew(pauseMs);
  }

  /** Asks, unless a call is open or has ended within `pauseMs`. */
  renew(pauseMs: number): void {
    const isDue = this.#world.clock.nowMs() - this.#endedAtMs >= pauseMs;
    if (isDue) this.#asking ??= this.#ask();
  }

  /** For a caller that a node has denied. Resolves with whether the cluster has answered. */
  async afterDenial(): Promise<boolean> {
    this.#wasDenied = true;
    this.renew(DENIED_PAUSE_MS);
    await this.#asking;
    return this.#isAnswered;
  }

  /** Resolves when the open call has ended, or a second after the first wait for it began. */
  whenAsked(): Promise<unknown> | undefined {
    return this.#asking && (this.#waiting ??= limited(this.#asking, this.#world.timers, WAIT_MS));
  }

  async #ask(): Promise<void> {
    const { client, clock } = this.#world;
    const answer = await client.directory.getCallerSecret({}).catch((error: unknown) => {
      if (!(error instanceof CoordinationError)) throw error;
    });
    this.#asking = undefined;
    this.#waiting = undefined;
    this.#endedAtMs = clock.nowMs();
    this.#isAnswered = answer !== undefined;
    if (answer === undefined || (this.#generation >= 0 && !hasSecret(answer))) return;
    this.#latest = answer;
    this.#byKeyspace.clear();
    if (hasSecret(answer)) this.#generation = generationOf(answer.header.revision);
  }
}
