/**
 * The command that registers a storage node, and its forms in the log. nodes.ts applies it.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import {
  bool,
  brandedUint,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { CommandDeclaration } from "../../common/feature.ts";
import { type Label, labelCodec, type ProcessStart, processStartCodec } from "../types.ts";
import {
  COPIES_VERSION,
  DURABILITY_VERSION,
  GROWTH_VERSION,
  PLACEMENT_VERSION,
} from "../../common/versions.ts";

/** Makes a new incarnation of a storage node: the revision of this entry (law 13). */
export interface RegisterNode {
  readonly kind: "registerNode";
  readonly nodeId: string;
  readonly dataUuid: string;
  readonly start: ProcessStart | undefined;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: readonly Label[];
  readonly capacity: number;
  /** The keyspaces that it serves; undefined: all. From cluster version 2. */
  readonly keyspaces?: readonly string[] | undefined;
  /** From cluster version 4. */
  readonly reportsReadiness?: boolean | undefined;
  /** The rebinding that every shard has confirmed (rebinding.ts). From cluster version 4. */
  readonly rebinding?: Revision | undefined;
  /** The name that the nodes of one process share. From cluster version 5. */
  readonly member?: string | undefined;
  /** Refused while a starting node has one of the addresses. From cluster version 5. */
  readonly exclusiveAddress?: boolean | undefined;
  /** Refused while a starting node shares none of the rules. From cluster version 5. */
  readonly keyRules?: KeyRuleClaim | undefined;
  /** Its store can serve keyspaces with state. From cluster version 8. */
  readonly keepsState?: boolean | undefined;
  /** The highest fleet version that it supports. From cluster version 9. */
  readonly fleetVersion?: number | undefined;
  /** The name that the nodes of one machine share. From cluster version 9. */
  readonly machine?: string | undefined;
}

export interface KeyRules {
  readonly keyspace: string;
  readonly rules: readonly string[];
}

export interface KeyRuleClaim extends KeyRules {
  /** The root's revision when the proposer listed the rivals whose sessions it asked for. */
  readonly checkedRevision: Revision;
}

const revision = brandedUint<Revision>();
const registration = {
  nodeId: text,
  dataUuid: text,
  start: optional(processStartCodec),
  addresses: list(text),
  zone: text,
  labels: list(labelCodec),
  capacity: uint,
};
const withKeyspaces = { ...registration, keyspaces: optional(list(text)) };
const withReadiness = { ...withKeyspaces, reportsReadiness: optional(bool) };
const withRebinding = { ...withReadiness, rebinding: optional(revision) };
const withAddress = { ...withRebinding, member: optional(text), exclusiveAddress: optional(bool) };
const keyRules = struct<KeyRuleClaim>({
  keyspace: text,
  rules: list(text),
  checkedRevision: revision,
});
const withState = { ...withAddress, keyRules: optional(keyRules), keepsState: optional(bool) };

/** The server fills these in, or drops them, by the cluster's state and version. */
const UNREQUESTED = {
  reportsReadiness: undefined,
  rebinding: undefined,
  member: undefined,
  exclusiveAddress: undefined,
  keyRules: undefined,
  keepsState: undefined,
  fleetVersion: undefined,
  machine: undefined,
};

export const REGISTER_NODE_FORMS: Omit<
  CommandDeclaration<never, never, RegisterNode, never>,
  "apply"
> = {
  tag: 4,
  fields: struct(registration),
  later: [
    {
      tag: 12,
      version: PLACEMENT_VERSION,
      when: "keyspaces",
      fields: struct({ ...registration, keyspaces: list(text) }),
    },
    {
      tag: 150,
      version: COPIES_VERSION,
      when: "reportsReadiness",
      fields: struct({ ...withKeyspaces, reportsReadiness: bool }),
    },
    {
      tag: 151,
      version: COPIES_VERSION,
      when: "rebinding",
      fields: struct({ ...withReadiness, rebinding: revision }),
    },
    {
      tag: 220,
      version: GROWTH_VERSION,
      when: "member",
      fields: struct({ ...withRebinding, member: text }),
    },
    {
      tag: 221,
      version: GROWTH_VERSION,
      when: "exclusiveAddress",
      fields: struct({ ...withRebinding, member: optional(text), exclusiveAddress: bool }),
    },
    {
      tag: 222,
      version: GROWTH_VERSION,
      when: "keyRules",
      fields: struct({ ...withAddress, keyRules }),
    },
    {
      tag: 174,
      version: DURABILITY_VERSION,
      when: "keepsState",
      fields: struct({ ...withAddress, keyRules: optional(keyRules), keepsState: bool }),
    },
    {
      tag: 60,
      version: FLEET_AWARE_VERSION,
      when: "fleetVersion",
      fields: struct({ ...withState, fleetVersion: uint }),
    },
    {
      tag: 75,
      version: FLEET_AWARE_VERSION,
      when: "machine",
      fields: struct({ ...withState, fleetVersion: optional(uint), machine: text }),
    },
  ],
  asRequested: (command) => ({ ...command, ...UNREQUESTED }),
};
