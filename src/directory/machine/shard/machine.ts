/**
 * The metadata shard as a replicated machine.
 *
 * Order within an entry: request ids that are too old are forgotten, and what is due ends (law 9);
 * a known request is answered from memory (law 5); otherwise the command takes effect or is
 * refused, and the answer is remembered. A new leader's noop has no command and gives grace (law
 * 11).
 */

import {
  generationOf,
  type GroupId,
  type LogTimeMs,
  type Revision,
} from "../../../common/base/brands.ts";
import { FeatureMachine } from "../common/feature-machine.ts";
import type { RequestRefusal } from "../common/requests/request-ids.ts";
import type { SnapshotForm } from "../common/snapshot/snapshot-form.ts";
import type { AppliedEntry, EntryMeta, GroupMachine } from "../group.ts";
import { refused, type ShardAnswer, type ShardResult } from "./answers.ts";
import type { ShardCommand, ShardRequest } from "./commands.ts";
import type { ShardEvent } from "./events.ts";
import { SHARD } from "./features.ts";
import { endDue, nextDueMs } from "./leases/due.ts";
import { graceAfter } from "./leases/grace.ts";
import { Ledger } from "./ledger/ledger.ts";
import { noteStamp, recordEntry, recordRestore } from "./ledger/recording.ts";
import { nextMoveDueMs } from "./moves/moves.ts";
import { reviewMoves } from "./moves/review.ts";
import { resetShard, type ShardReset } from "./restore/reset.ts";
import { EntryScope, ShardState } from "./state.ts";
import { raiseVersion } from "./upgrade.ts";
import { mustWaitForSpan } from "./split/feature.ts";
import { MOVES_VERSION } from "../common/versions.ts";

const FORM: SnapshotForm = { machine: "shard", firstNumber: 1 };

export class ShardMachine
  extends FeatureMachine<ShardState, EntryScope, ShardCommand, ShardResult>
  implements GroupMachine<ShardRequest, ShardAnswer, ShardEvent>
{
  constructor(group: GroupId, generation = 0) {
    super(group, SHARD, FORM, () => new ShardState(group, generation, SHARD.resultBytes));
  }

  /** The first state of a group that a split makes. Its replicas start from a snapshot of it. */
  static newborn(group: GroupId, revision: Revision): ShardMachine {
    const machine = new ShardMachine(group, generationOf(revision));
    const { state } = machine;
    state.revision = revision;
    state.inbound = { attempt: 0 as Revision, parts: 0, ranges: undefined, items: [] };
    raiseVersion(state, new EntryScope(revision, state.timeMs), MOVES_VERSION);
    state.ledger = new Ledger({ revision: 0 as Revision, wallMs: 0 });
    return machine;
  }

  apply(meta: EntryMeta, request: ShardRequest | undefined): AppliedEntry<ShardAnswer, ShardEvent> {
    const { state } = this;
    const revision = this.advance(meta);
    const scope = new EntryScope(state.revision, state.timeMs);
    endDue(state, scope);
    reviewMoves(state, scope);
    const dueCount = scope.events.length;
    if (request?.wallMs !== undefined) noteStamp(state, scope, request.wallMs);
    if (request?.version !== undefined) raiseVersion(state, scope, request.version);
    let answer: ShardAnswer | undefined;
    if (request === undefined) {
      state.grace = graceAfter(state.grace, meta);
    } else if (mustWaitForSpan(state, request.command)) {
      // Not remembered under the request id, so that a retry runs once the group is open.
      answer = { replayed: false, revision, result: refused("shardSplitting", String(this.group)) };
    } else {
      raiseVersion(state, scope, SHARD.versionOf(request.command));
      answer = this.answer(scope, request, waitsForSplit);
      reviewMoves(state, scope);
    }
    recordEntry(state, scope, dueCount, request);
    const { addressedNodeId, events, summonedNodeIds } = scope;
    return { revision, answer, events, addressedNodeId, summonedNodeIds };
  }

  beginGeneration(generation: number, reset: ShardReset): void {
    this.enterGeneration(generation, (state) => {
      const scope = new EntryScope(state.revision, state.timeMs);
      recordRestore(state, reset.fromRevision);
      resetShard(state, scope, reset);
    });
  }

  nextDueMs(): LogTimeMs | undefined {
    const dueMs = Math.min(nextDueMs(this.state) ?? Infinity, nextMoveDueMs(this.state));
    return dueMs === Infinity ? undefined : (dueMs as LogTimeMs);
  }

  expireRequest(): ShardRequest {
    return { requestId: undefined, command: { kind: "expire" } };
  }

  protected refuse(reason: RequestRefusal, clientId: string): ShardResult {
    return refused(reason, clientId);
  }
}

function waitsForSplit(result: ShardResult): boolean {
  return result.kind === "refused" && result.reason === "shardSplitting";
}
