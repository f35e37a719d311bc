/**
 * The choice of a span's holder after a restore (laws 31 and 38). Complete copies of one keyspace
 * compete by data position. Nodes that report no position compete by the epoch that they owned.
 * The result does not depend on the order of the claims.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { type Holder, knownHolder, UNKNOWN_HOLDER } from "../types.ts";
import type { Claim } from "./claims.ts";

export interface Verdict {
  /** undefined or unknown: the operator has to choose. */
  readonly holder: Holder | undefined;
  /** The epoch that a grantee must hold (law 17); 0: no data is known. */
  readonly epoch: Epoch;
}

/**
 * The claims about the keyspace with this floor. A claim without a floor belongs to the keyspace
 * that had the name at its epoch, as far as the other claims show.
 */
export function ofKeyspace(claims: readonly Claim[], floor: Epoch): Claim[] {
  const sightings = claims
    .flatMap(({ epoch, epochFloor }) =>
      epochFloor === undefined ? [] : [epoch, epochFloor + 1].map((at) => ({ at, epochFloor })),
    )
    .concat({ at: floor + 1, epochFloor: floor })
    .toSorted((a, b) => b.at - a.at || b.epochFloor - a.epochFloor);
  return claims.filter(({ epoch, epochFloor }) => {
    return (epochFloor ?? sightings.find(({ at }) => at <= epoch)?.epochFloor) === floor;
  });
}

export function verdictOf(claims: readonly Claim[], acceptsLoss: boolean): Verdict {
  const best = bestCopy(claims);
  const owners = claims.filter(({ kind, position }) =>
    kind === "granted" ? best === undefined : kind === "owner" && position === undefined,
  );
  const recorded = claims.find(({ kind }) => kind === "recorded");
  if (best === undefined || owners.some(({ epoch }) => epoch >= best.epoch))
    return byEpoch(
      claims.filter(({ kind }) => kind !== "listed"),
      owners,
      recorded,
    );
  const isHeard = claims.some((one) => one.nodeId === recorded?.nodeId && one.incarnation > 0);
  const silent = isHeard || knownHolder(recorded) === undefined ? undefined : recorded;
  if (acceptsLoss) {
    // Grants wait for no report now, so a leftover copy must not win merely by reporting first.
    return heldBy(silent && !isListed(best, claims) && silent.epoch >= best.epoch ? silent : best);
  }
  const later = claims.filter((one) => one.epoch > best.epoch && mayHideWrites(one, best, claims));
  return later.length === 0 ? heldBy(best) : byEpoch(later, [], silent);
}

/** Among equal copies the last owner wins, so that ranges stay spread as they were. */
function bestCopy(claims: readonly Claim[]): Claim | undefined {
  const lastEpoch = ({ nodeId }: Claim): number =>
    Math.max(...claims.filter((one) => one.nodeId === nodeId).map(({ epoch }) => epoch));
  return claims
    .filter(({ position }) => position !== undefined)
    .toSorted(
      (a, b) =>
        comparePositions(b, a) ||
        lastEpoch(b) - lastEpoch(a) ||
        Number(b.kind === "owner") - Number(a.kind === "owner") ||
        Number(isListed(b, claims)) - Number(isListed(a, claims)) ||
        compareStrings(a.nodeId, b.nodeId),
    )[0];
}

export function comparePositions({ position: a }: Claim, { position: b }: Claim): number {
  return (a?.epoch ?? 0) - (b?.epoch ?? 0) || (a?.offset ?? 0) - (b?.offset ?? 0);
}

/** Whether a claim shows an epoch that the best copy missed, and whose writes nobody can show. */
function mayHideWrites(claim: Claim, best: Claim, claims: readonly Claim[]): boolean {
  const complete = claims.filter(({ position }) => position !== undefined);
  if (claim.kind === "listed" || complete.some(({ epoch }) => epoch === claim.epoch)) return false;
  // An owner writes only after its own store and its replicas have recorded its epoch.
  if (claim.kind === "granted" && best.kind === "replica") return false;
  return !claims.some(({ epoch, kind, nodeId }) => {
    if (epoch !== claim.epoch) return false;
    if (kind === "recorded") return isListed(best, claims);
    return kind === "granted" && complete.some((one) => one.nodeId === nodeId);
  });
}

/** Whether the backup has the copy as an in-sync replica, and the copy is no older than that. */
function isListed(copy: Claim, claims: readonly Claim[]): boolean {
  return claims.some(
    ({ epoch, kind, nodeId }) => kind === "listed" && nodeId === copy.nodeId && epoch <= copy.epoch,
  );
}

/** The only owner under the highest epoch holds the data. */
function byEpoch(
  claims: readonly Claim[],
  owners: readonly Claim[],
  recorded: Claim | undefined,
): Verdict {
  const epoch = Math.max(0, ...claims.map((one) => one.epoch)) as Epoch;
  if (recorded?.epoch === epoch && knownHolder(recorded) !== undefined) return heldBy(recorded);
  const [first, ...others] = owners.filter((one) => one.epoch === epoch);
  if (first === undefined) return { holder: undefined, epoch };
  const isAlone = others.every(({ nodeId }) => nodeId === first.nodeId);
  return isAlone ? heldBy(first) : { holder: UNKNOWN_HOLDER, epoch };
}

function heldBy({ dataUuid, epoch, nodeId }: Claim): Verdict {
  return { holder: { nodeId, dataUuid }, epoch };
}
