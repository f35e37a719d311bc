/**
 * What the whole simulation counts. A long run in which one of these never happened proves little,
 * so a run of many seeds fails for it.
 */

import type { Chosen } from "./shape.ts";

/** What happened to the cluster and its clients. */
const HAPPENED = [
  "elections",
  "stepDowns",
  "transfersStarted",
  "transfersAborted",
  "leadersSpread",
  "truncations",
  "crashesWithLoss",
  "batchesLost",
  "lossesWithHoles",
  "restartsFromDisk",
  "admittedServers",
  "serversStarted",
  "joinedServers",
  "serversReplaced",
  "serversRemoved",
  "toldRemoved",
  "changesAsked",
  "changesNotLed",
  "changesNotReady",
  "changesPending",
  "changesStale",
  "changesDuringTransfers",
  "changesInvalid",
  "changesOfLaggards",
  "changesWithoutQuorum",
  "changesOfStrangers",
  "removalsOfMembers",
  "membersChanged",
  "jointEntered",
  "jointLeft",
  "learnersPromoted",
  "leadersRemoved",
  "changesAcrossCuts",
  "rivalChanges",
  "jointElections",
  "jointRestarts",
  "learnersFromSnapshots",
  "fallenMembersRemoved",
  "unusableStores",
  "fallenStores",
  "witnessedLosses",
  "disowned",
  "fatalWrites",
  "grants",
  "immediateGrants",
  "keyspaceUpdates",
  "plannedGrants",
  "plannedHandOvers",
  "drains",
  "nodesRemoved",
  "keyspacesDeleted",
  "expiries",
  "releases",
  "successorGrants",
  "handOversAsked",
  "handOversTakenBack",
  "handedOver",
  "successorsRecorded",
  "successorsWithdrawn",
  "intendedGrants",
  "provenRestarts",
  "registeredWithProof",
  "registeredWithout",
  "splits",
  "merges",
  "boundsWished",
  "boundsRefused",
  "holdsReshaped",
  "importsCommitted",
  "importsAborted",
  "checkpoints",
  "snapshotsInstalled",
  "restartsFromSnapshots",
  "logsShortened",
  "renewals",
  "renewalsFailed",
  "viewsTooOld",
  "sessionsOpened",
  "sessionsLost",
  "sessionsClosed",
  "stoppedAsStale",
  "lapses",
  "heldAgain",
  "unknownOutcomes",
  "outcomesResolved",
  "requestsReplayed",
  "linearizableReads",
  "followerReads",
  "localReads",
  "pagedLists",
  "watchSnapshots",
  "watchResumes",
  "watchCompactions",
  "slowWatchers",
  "watchesCoalesced",
  "framesRelayed",
  "admissions",
  "stillHeld",
  "uncertain",
  "guardedWrites",
  "fencedOff",
] as const;

/** Harm, by the name of the fault that did it. */
const INJECTED = [
  "messagesLost",
  "messagesRepeated",
  "messagesReordered",
  "oldMessages",
  "forwardsLost",
  "forwardAnswersLost",
  "callsLost",
  "answersLost",
  "callsRepeated",
  "watchesBroken",
  "snapshotsBroken",
  "peerCutsOneWay",
  "peerIsolations",
  "peerPartitions",
  "linksRefused",
  "linksSilent",
  "allLinksSilent",
  "serverKills",
  "serverKillsAtPoint",
  "crashLoops",
  "powerCuts",
  "clusterPowerCuts",
  "leaderTransfers",
  "jointLeaderCuts",
  "jointLeaderKills",
  "dueLeaderCuts",
  "snapshotCrashes",
  "applyStalls",
  "serverPauses",
  "serverStops",
  "slowDisks",
  "appendErrors",
  "syncErrors",
  "hungDisks",
  "storesLost",
  "logsEmptied",
  "logsRolledBack",
  "storesRolledBack",
  "ownerPauses",
  "ownerCrashes",
  "successorCrashes",
  "ownerReplacements",
  "ownerCloses",
  "ownerReleases",
  "ownerCopies",
  "clientPauses",
  "storeCrashes",
] as const;

/** Done to clocks that need not keep within bounds. */
const CLOCK_FAULTS = ["suspensions", "rateChanges", "clockJumps"] as const;

/** What is turned on, or looked for, only where clocks keep within bounds. */
const BY_CLOCKS = ["leaseReads", "overlaps"] as const;

/** What stays broken for good while the rest must work: in liveness mode only. */
const LASTING = [
  "stoppedForGood",
  "pausedForGood",
  "deafForGood",
  "muteForGood",
  "cutOffForGood",
  "oneLinkForGood",
  "hungDiskForGood",
] as const;

export const COVERED = [
  ...HAPPENED,
  ...BY_CLOCKS,
  ...INJECTED,
  ...CLOCK_FAULTS,
  ...LASTING,
] as const;

export type Covered = (typeof COVERED)[number];
export type Coverage = Record<Covered, number>;

export function newCoverage(): Coverage {
  return Object.fromEntries(COVERED.map((what) => [what, 0])) as Coverage;
}

/** What never happened, and could have in runs of which this was chosen. */
export function missing(coverage: Coverage, { clocks, mode }: Chosen): Covered[] {
  const impossible = new Set<Covered>([
    ...(mode === "safety" ? LASTING : []),
    ...(clocks === "within" ? CLOCK_FAULTS : []),
    ...(clocks === "beyond" ? BY_CLOCKS : []),
  ]);
  return COVERED.filter((what) => coverage[what] === 0 && !impossible.has(what));
}
