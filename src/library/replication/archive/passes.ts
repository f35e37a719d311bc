/**
 * A node's check of the passes that come with exports and imports (decision 0070). It asks the
 * cluster about each pass once, and believes the answer for as long as the pass was valid then.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { DataPassTerms } from "../../../common/wire/api.ts";
import type { MoverContext } from "../ports.ts";

const FORM = /^(\d{1,9})\.[0-9a-f]{48}$/;
/** Anybody who reaches the port can cause a check. */
const CHECKS_MAX = 16;

export class Passes {
  readonly #with: Pick<MoverContext, "client" | "clock" | "owner" | "stopped">;
  readonly #valid = new Map<string, DataPassTerms & { readonly untilMs: number }>();
  #checkCount = 0;

  constructor(context: Pick<MoverContext, "client" | "clock" | "owner" | "stopped">) {
    this.#with = context;
  }

  /** Throws unless the cluster has given the pass to an admin, for this node. */
  async termsOf(pass: string): Promise<DataPassTerms> {
    const { client, clock, owner, stopped: signal } = this.#with;
    const askedAtMs = clock.nowMs();
    for (const [one, { untilMs }] of this.#valid) if (untilMs <= askedAtMs) this.#valid.delete(one);
    const known = this.#valid.get(pass);
    if (known !== undefined) return known;
    const group = FORM.exec(pass)?.[1];
    if (group === undefined) throw new Error("the request has no pass, which only an admin gets");
    if (this.#checkCount >= CHECKS_MAX) throw new Error("too many passes are being checked");
    this.#checkCount++;
    try {
      const request = { group: Number(group) as GroupId, nodeId: owner.nodeId, pass };
      const answer = await client.cluster.checkDataPass(request, { signal });
      this.#valid.set(pass, { ...answer, untilMs: askedAtMs + answer.validMs });
      return answer;
    } finally {
      this.#checkCount--;
    }
  }
}
