/**
 * Independent grants of one client in one command (decision 0062). Each has its own request id and
 * answer, and is remembered as a `grant` of its one range, so that either command can repeat it.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  ByteWriter,
  list,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { answerOnce } from "../../common/requests/answer-once.ts";
import { refused, type ShardAnswer, type ShardResult } from "../answers.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { GrantChanges, type GrantItem, grantItemCodec, GRANTS, judgeItem } from "./grants.ts";
import type { PackDone } from "./packs.ts";
import { NODE_NAMES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    grantEach: { command: GrantEach; result: never };
  }
}

export interface GrantEach {
  readonly kind: "grantEach";
  readonly clientId: string;
  readonly seenRevision: Revision;
  readonly acknowledgedBelow: number;
  readonly grants: readonly { readonly sequence: number; readonly item: GrantItem }[];
  readonly onlyUnowned: boolean;
  readonly handOver: boolean;
}

export const GRANT_EACH: ShardFeature<"grantEach"> = {
  commands: {
    grantEach: {
      tag: 181,
      version: NODE_NAMES_VERSION,
      fields: struct({
        clientId: text,
        seenRevision: brandedUint<Revision>(),
        acknowledgedBelow: uint,
        grants: list(struct({ sequence: uint, item: grantItemCodec })),
        onlyUnowned: bool,
        handOver: bool,
      }),
      apply: grantEach,
    },
  },
};

function grantEach(state: ShardState, scope: EntryScope, command: GrantEach): PackDone {
  const { acknowledgedBelow, clientId, grants, handOver, onlyUnowned, seenRevision } = command;
  const { revision } = scope;
  const changes = new GrantChanges(state, scope, handOver);
  const rangeIds = new Set<string>();
  const writer = new ByteWriter();
  state.requests.forget(grants.length);
  const answers = grants.map(({ item, sequence }): ShardAnswer => {
    // A range that changed hands twice in one entry would have two owners with one epoch (law 3).
    if (rangeIds.has(item.rangeId))
      return { replayed: false, revision, result: refused("packConflict", String(state.group)) };
    rangeIds.add(item.rangeId);
    return answerOnce<ShardResult>(state.requests, {
      requestId: { clientId, sequence, seenRevision, acknowledgedBelow },
      revision,
      effect: () => {
        const { fields, tag } = GRANTS.commands.grant;
        writer.clear();
        writer.byte(tag);
        fields.write(writer, { items: [item], onlyUnowned, handOver });
        return writer.view();
      },
      run: () => {
        const plan = judgeItem(state, item, command);
        if ("reason" in plan) return { ...plan, item: 0 };
        return { kind: "grantsDone", outcomes: [changes.carryOut(plan)] };
      },
      refuse: refused,
    });
  });
  changes.emit();
  return { kind: "packDone", answers };
}
