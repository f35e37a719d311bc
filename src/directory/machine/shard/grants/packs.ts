/**
 * Packs: many small grants, accepts and releases in one log entry (decision 0062).
 *
 * The commands run in order at the entry's revision, after what was due has ended. Each has its own
 * request id, answer and place in the history. No two may name one range: a range that changed
 * hands twice in one entry would have two owners with the same epoch (law 3).
 */

import { type Bytes, concatBytes } from "../../../../common/base/bytes.ts";
import { ByteWriter, list, struct } from "../../../../common/base/codec.ts";
import { Catalog, type MachineRequest } from "../../common/feature.ts";
import type { Packer } from "../../group.ts";
import { refused, type ShardAnswer, type ShardResult } from "../answers.ts";
import type { ShardRequest } from "../commands.ts";
import { COMMON, shardRequestsTable } from "../common-feature.ts";
import { noteStamp } from "../ledger/recording.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { raiseVersion } from "../upgrade.ts";
import { type Grant, GRANTS } from "./grants.ts";
import { type GiveUp, OWNER_REPORTS, type TakeOver } from "./owner-reports.ts";
import { COPIES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    packs: { command: Pack; result: PackDone };
  }
}

export type Packable = Grant | TakeOver | GiveUp;

export interface Pack {
  readonly kind: "pack";
  readonly requests: readonly MachineRequest<Packable>[];
}

export interface PackDone {
  readonly kind: "packDone";
  readonly answers: readonly ShardAnswer[];
}

/** The most ranges in one pack. Replicas must agree on it, so a change needs a cluster version. */
export const PACK_RANGES_MAX = 256;
/** A command with more ranges already spreads an entry's cost, so the leader leaves it alone. */
const COMMAND_RANGES_MAX = 32;
const TAG = 180;

/** Its codecs know no other command, so a pack cannot hold a renewal, a split or another pack. */
const PACKABLE = new Catalog<ShardState, EntryScope, Packable, ShardResult>(
  [
    COMMON,
    { ...GRANTS, commands: { grant: GRANTS.commands.grant } },
    {
      ...OWNER_REPORTS,
      commands: {
        takeOver: OWNER_REPORTS.commands.takeOver,
        giveUp: OWNER_REPORTS.commands.giveUp,
      },
    },
  ],
  shardRequestsTable,
);

export const PACKS: ShardFeature<"packs"> = {
  commands: {
    pack: {
      tag: TAG,
      version: COPIES_VERSION,
      fields: struct({ requests: list(PACKABLE.requestCodec) }),
      apply: applyPack,
    },
  },
  results: {
    packDone: {
      tag: TAG,
      version: COPIES_VERSION,
      fields: struct({ answers: list(PACKABLE.answerCodec) }),
    },
  },
};

/** The leader's side. */
export function shardPacker(): Packer<ShardRequest, ShardAnswer> {
  return {
    begin() {
      const claims = new Claims();
      return (request) => isSmall(request) && claims.take(request);
    },
    join,
    // A shard that is not open yet rejects the whole entry, which answers each of its commands.
    answerAt: (answer, position) =>
      answer.result.kind === "packDone" ? answer.result.answers[position] : answer,
  };
}

/** A list is encoded as its length and its items, so the requests need not be encoded again. */
function join(payloads: readonly Bytes[]): Bytes {
  const writer = new ByteWriter();
  // Form 0 is a request with no id and no stamp of its own.
  writer.byte(0);
  writer.byte(TAG);
  writer.uint(payloads.length);
  return concatBytes(writer.view(), ...payloads);
}

function applyPack(state: ShardState, scope: EntryScope, { requests }: Pack): PackDone {
  // A revision has one time in the history, which is that of its newest command.
  const { wallMs, version } = requests.at(-1) ?? {};
  if (wallMs !== undefined) noteStamp(state, scope, wallMs);
  if (version !== undefined) raiseVersion(state, scope, version);
  state.requests.forget(requests.length);
  const claims = new Claims();
  const answers = requests.map((request): ShardAnswer => {
    if (!claims.take(request)) {
      // The answer is not remembered, so a retry with the same id runs in a later entry.
      const result = refused("packConflict", String(state.group));
      return { replayed: false, revision: scope.revision, result };
    }
    scope.beginPacked(request);
    return PACKABLE.answer(state, scope, request, refused);
  });
  scope.endPacked();
  return { kind: "packDone", answers };
}

/** The ranges and request ids that the commands of one pack have named so far. */
class Claims {
  readonly #rangeIds = new Set<string>();
  readonly #sequences = new Map<string, Set<number>>();
  #size = 0;

  /** Returns false, and takes nothing, if the request conflicts or does not fit. */
  take({ command, requestId }: MachineRequest<Packable>): boolean {
    const ranges = rangesOf(command);
    const size = this.#size + Math.max(1, ranges.length);
    if (size > PACK_RANGES_MAX) return false;
    for (const { rangeId } of ranges) if (this.#rangeIds.has(rangeId)) return false;
    if (requestId !== undefined) {
      const { clientId, sequence } = requestId;
      const sequences = this.#sequences.get(clientId);
      if (sequences === undefined) this.#sequences.set(clientId, new Set([sequence]));
      else if (sequences.has(sequence)) return false;
      else sequences.add(sequence);
    }
    for (const { rangeId } of ranges) this.#rangeIds.add(rangeId);
    this.#size = size;
    return true;
  }
}

function isSmall(request: ShardRequest): request is MachineRequest<Packable> {
  const { command } = request;
  const isPackable =
    command.kind === "grant" || command.kind === "takeOver" || command.kind === "giveUp";
  return isPackable && rangesOf(command).length <= COMMAND_RANGES_MAX;
}

function rangesOf(command: Packable): readonly { readonly rangeId: string }[] {
  return command.kind === "grant" ? command.items : command.ranges;
}
