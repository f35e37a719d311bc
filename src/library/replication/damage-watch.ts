/**
 * Acts on damage that a running node's store has found. The probe of the store calls it, and every
 * step is simply taken again at the next call.
 */

import { WHOLE_SPAN } from "../../common/base/span.ts";
import { PHRASES } from "../../common/base/text/faults.ts";
import { exchange } from "./exchange.ts";
import { isComplete } from "./holdings/holding.ts";
import type { Serving } from "./serving.ts";
import { damageIn } from "./store/damage.ts";

export class DamageWatch {
  /** Set while the node owns a range that has lost data and has no other in-sync copy. */
  loss: string | undefined;
  readonly #with: Serving;
  readonly #onLoss: () => void;
  #warnedOf: string | undefined;
  #isBusy = false;

  /** `onLoss` is called when `loss` has changed. */
  constructor(serving: Serving, onLoss: () => void) {
    this.#with = serving;
    this.#onLoss = onLoss;
  }

  look(): void {
    if (this.#isBusy || this.#with.tail?.store.damage === undefined) return;
    if (this.loss === undefined && this.#isSound()) return;
    this.#isBusy = true;
    void Promise.allSettled([...this.#asOwner(), ...this.#asReplica()]).then(
      () => (this.#isBusy = false),
    );
  }

  /** Says once what the store has found, if that concerns a complete copy. */
  warn(): void {
    const { holdings, warn } = this.#with;
    const damaged = holdings.all().find((one) => isComplete(one) && damageIn(this.#with, one));
    const what = damaged && damageIn(this.#with, damaged)?.what;
    if (what === undefined || what === this.#warnedOf) return;
    this.#warnedOf = what;
    const outlook = "its copies are rebuilt from in-sync ones where there are any; check the disk";
    warn(new Error(`the node's store is damaged (${what}); ${outlook}`));
  }

  /** Costs as much as there are namespaces, so that a sound store's ranges are never visited. */
  #isSound(): boolean {
    const { holdings, owned } = this.#with;
    return [...holdings.namespaces(), ...owned.namespaces()].every(
      (namespace) => damageIn(this.#with, { namespace, span: WHOLE_SPAN }) === undefined,
    );
  }

  *#asOwner(): Generator<Promise<unknown> | undefined> {
    const { tail, owned } = this.#with;
    this.warn();
    let loss: string | undefined;
    for (const replicated of owned.all()) {
      const damage = replicated.isReady ? damageIn(this.#with, replicated.range) : undefined;
      if (damage === undefined) continue;
      if (replicated.members.fellows.length > 0) yield replicated.stepDown("its store is damaged");
      else if (!damage.isLost) yield tail?.store.damage?.forget(replicated.range, false);
      else loss ??= `${PHRASES.lostData} range ${replicated.descriptor.rangeId}: ${damage.what}`;
    }
    if (loss === this.loss) return;
    this.loss = loss;
    this.#onLoss();
  }

  /** Only a new session repairs a copy, and an owner opens none for an idle range by itself. */
  *#asReplica(): Generator<Promise<unknown>> {
    const { copyTimeoutMs, owner, owners, receiver } = this.#with;
    const damaged = receiver.sessions().filter((one) => damageIn(this.#with, one));
    for (const peer of damaged.length === 0 ? [] : owners.peers()) {
      const sessions = damaged.flatMap(({ id, open }) => (open.ownerId === peer.nodeId ? id : []));
      const request = { kind: "damaged", nodeId: owner.nodeId, sessions } as const;
      if (sessions.length > 0) yield exchange(this.#with, peer, request, copyTimeoutMs);
    }
  }
}
