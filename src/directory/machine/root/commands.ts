/**
 * The root's requests, answers and events. Each feature module adds its commands and results.
 */

import type { DigestMarkTypes } from "../common/digest-mark.ts";
import type { Done, MachineRequest } from "../common/feature.ts";
import type { OnceAnswer } from "../common/requests/answer-once.ts";
import type { ClusterRecord, KeyspaceRecord, NodeRecord, ServerEntry } from "./types.ts";

/** Each feature module adds one member to this interface, and features.ts lists the module. */
export interface RootFeatures {
  common: { command: never; result: Done | RootRefused };
  digestMark: DigestMarkTypes;
}

export type RootCommand = RootFeatures[keyof RootFeatures]["command"];
export type RootResult = RootFeatures[keyof RootFeatures]["result"];
export type RootRequest = MachineRequest<RootCommand>;
export type RootAnswer = OnceAnswer<RootResult>;

/** The approximate size of a keyspace's or a node's record without its lists. */
export const RECORD_BYTES = 256;

export const ROOT_REFUSALS = [
  "requestIdReused",
  "requestIdExpired",
  "seenRevisionAhead",
  "clusterNotInitialised",
  "keyspaceExists",
  "keyspaceNotFound",
  "groupNotFound",
  "nodeIdTaken",
  "tooManyKeyspaces",
  "serverNotFound",
  "serverIdTaken",
  "serverIdNotNew",
  "serverRemoved",
  "serverStays",
  "lastServer",
  "requestMemoryFull",
  "nodeNotFound",
  "nodeRestarted",
  "registryFull",
  "shardNotFound",
  "shardsNotEnabled",
  "nameInOtherShard",
  "splitUnderWay",
  "splitNotFound",
  "splitCommitted",
  "tooManyShards",
  "shardMoving",
  "tooFewReplicas",
] as const;

/** Nothing was changed. */
export interface RootRefused {
  readonly kind: "refused";
  readonly reason: (typeof ROOT_REFUSALS)[number];
  readonly subject: string;
}

/** What changed, as data. */
export type RootEvent =
  | { readonly kind: "clusterInitialised"; readonly cluster: ClusterRecord }
  | { readonly kind: "keyspaceChanged"; readonly keyspace: KeyspaceRecord }
  | { readonly kind: "nodeRegistered"; readonly node: NodeRecord }
  | { readonly kind: "serverChanged"; readonly server: ServerEntry };

export function refuse(reason: RootRefused["reason"], subject: string): RootResult {
  return { kind: "refused", reason, subject };
}
