/**
 * Error texts for draining and removing storage nodes, and for deleting keyspaces. They use the
 * reasons of the first release, because its clients reject any other.
 */

import type { Reason } from "../../wire/errors.ts";

type Phrases<Name extends string> = Readonly<
  Record<
    Name,
    { readonly reason: Reason; readonly text: (subject: string) => string; readonly field?: string }
  >
>;

export const SHARD_LIFECYCLE_PHRASES: Phrases<
  "registrationOutdated" | "nodeAlive" | "dataWaits" | "keyspaceClosed"
> = {
  registrationOutdated: {
    reason: "TRANSIENT",
    text: (id) => `a node was removed while ${id} opened its session; try again`,
  },
  nodeAlive: {
    reason: "LEASE_HELD",
    text: (id) =>
      `storage node ${id} still has a session and may own ranges; drain it, stop it, and remove ` +
      "it when its session has ended",
  },
  dataWaits: {
    reason: "NO_SUCCESSOR",
    text: (id) =>
      `storage node ${id} has the only data of ranges that wait for it; start it again, or give ` +
      "that data up with --accept-data-loss --yes",
  },
  keyspaceClosed: {
    reason: "NOT_FOUND",
    text: (name) => `keyspace ${name} is being deleted; create it again when it is gone`,
  },
};

export const ROOT_LIFECYCLE_PHRASES: Phrases<"nodeNotFound" | "nodeRestarted" | "registryFull"> = {
  nodeNotFound: {
    reason: "NOT_FOUND",
    text: (id) =>
      `there is no storage node ${id}; \`cadastre node list\` shows the registered nodes`,
  },
  nodeRestarted: {
    reason: "STALE_INCARNATION",
    text: (id) =>
      `storage node ${id} has registered again in the meantime; check it, and try again`,
  },
  registryFull: {
    reason: "INVALID",
    field: "node_id",
    text: (id) =>
      `the registry has no room for storage node ${id}; remove dead nodes, or shorten its labels`,
  },
};
