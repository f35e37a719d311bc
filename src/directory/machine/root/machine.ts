/**
 * The root as a replicated machine: cluster identity, keyspaces and the coarse map, storage nodes.
 * Nothing here expires, because leases live in the shards.
 */

import { ROOT_GROUP } from "../../../common/base/brands.ts";
import { FeatureMachine } from "../common/feature-machine.ts";
import type { RequestRefusal } from "../common/requests/request-ids.ts";
import type { SnapshotForm } from "../common/snapshot/snapshot-form.ts";
import type { AppliedEntry, EntryMeta, GroupMachine } from "../group.ts";
import type { RootAnswer, RootCommand, RootEvent, RootRequest, RootResult } from "./commands.ts";
import { ROOT } from "./features.ts";
import { emptyRoot, type RootState } from "./state.ts";

import { refuse } from "./commands.ts";

/** Form 1 was never released. */
const FORM: SnapshotForm = { machine: "root", firstNumber: 2 };

export class RootMachine
  extends FeatureMachine<RootState, RootEvent[], RootCommand, RootResult>
  implements GroupMachine<RootRequest, RootAnswer, RootEvent>
{
  constructor(generation = 0) {
    super(ROOT_GROUP, ROOT, FORM, () => emptyRoot(generation, ROOT.resultBytes));
  }

  apply(meta: EntryMeta, request: RootRequest | undefined): AppliedEntry<RootAnswer, RootEvent> {
    const revision = this.advance(meta);
    const events: RootEvent[] = [];
    const answer = request === undefined ? undefined : this.answer(events, request);
    return { revision, answer, events };
  }

  beginGeneration(generation: number): void {
    this.enterGeneration(generation, () => {});
  }

  nextDueMs(): undefined {
    return undefined;
  }

  expireRequest(): undefined {
    return undefined;
  }

  protected refuse(reason: RequestRefusal, clientId: string): RootResult {
    return refuse(reason, clientId);
  }
}
