/**
 * The nodes that cannot serve a keyspace, for the cluster's list of problems.
 */

import { keyspaceProfile } from "../../machine/root/state.ts";
import { READINESS_TUNING as TUNING } from "../observe/readiness/fitness.ts";
import type { ViewSource } from "../view/read-cluster.ts";

export interface NodeTrouble {
  readonly nodeId: string;
  readonly keyspace: string;
  /** The ranges that it owns and cannot serve. 0: they were moved, and it waits for a trial. */
  readonly ranges: number;
  /** In the node's own words. */
  readonly why: string;
  /** How long the trouble has lasted. */
  readonly sinceMs: number;
}

/** A node that has its share gets no trial, and is no longer listed once one is so long overdue. */
const OVERDUE_MS = 10_000;
/** Requests for a range that was given up may go on failing, until its next owner is listed. */
const GIVEN_UP_MS = TUNING.namedMs + OVERDUE_MS;

/** Only the shard's leader knows of any. */
export function nodeTroubles({ nowMs, readiness, root, shard }: ViewSource): NodeTrouble[] {
  return [...(readiness?.processes ?? [])].flatMap(([nodeId, { conditions, fault }]) =>
    [...conditions].flatMap(([keyspaceId, condition]) => {
      const { failing, givenUp, orders, sickness, unnamedCount } = condition;
      const keyspace = shard.keyspaces.get(keyspaceId)?.terms.name;
      const wait = orders?.wait ?? condition.wait;
      const ranges = Math.max(failing.size + unnamedCount, wait?.count ?? 0);
      const known = sickness?.why === "" ? undefined : sickness;
      const awaitsTrial =
        known !== undefined &&
        keyspaceProfile(root, keyspaceId).policy.placement === "auto" &&
        (known.trial !== undefined || nowMs < known.trialAtMs + OVERDUE_MS);
      const lately = nowMs < (givenUp?.sinceMs ?? -Infinity) + GIVEN_UP_MS ? givenUp : undefined;
      if (keyspace === undefined || (ranges === 0 && !awaitsTrial && !fault && !lately)) return [];
      const [first] = failing.values();
      const { sinceMs = nowMs, why = "it has too many unready ranges to name" } =
        fault ?? wait ?? known ?? first ?? lately ?? {};
      return [{ nodeId, keyspace, ranges, why, sinceMs: Math.round(nowMs - sinceMs) }];
    }),
  );
}
