/**
 * The messages of Ownership.Heartbeat (proto/cadastre/v1/heartbeat.proto). Tokens and tickets stay
 * bytes here, because only a server reads them.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Result } from "../../base/result.ts";
import type { Refusal } from "../api.ts";
import type { ApiServices, Caller } from "../api-services.ts";
import { described } from "../described.ts";
import type { Beat, BeatAnswer, NodeIdentity } from "../generated/messages.ts";
import { Flaw } from "../protobuf/codec.ts";
import { type MethodRow, methodRow, SERVICES } from "../rpc.ts";
import { registrationScope } from "../rpcs/nodes.ts";

export type {
  Beat,
  BeatAnswer,
  NodeIdentity,
  OwnedRange,
  RangeUpdate,
} from "../generated/messages.ts";

/** All the processes of a node that states no data directory count as having the same one. */
export const NO_DATA_UUID: string = "0".repeat(32);

export const BELL: BeatAnswer = {
  bell: true,
  token: EMPTY_BYTES,
  nextMs: 0,
  timeoutMs: 0,
  timeoutMsMax: 0,
  updates: [],
  leases: {},
  drained: false,
  closed: false,
  notice: "",
  clusterId: "",
};

/** The server's end of one stream. */
export interface HeartbeatStream {
  /** Takes one beat at a time. After an error, the stream must be closed. */
  beat(beat: Beat): Promise<Result<BeatAnswer, Refusal>>;
  close(): void;
}

export interface HeartbeatCall {
  readonly caller?: Caller | undefined;
  /** The server makes the node's calls through these, so they are checked and audited as usual. */
  readonly services: ApiServices;
  /** Sends a bell. It is called at most once between an answer and the next beat. */
  readonly ring: () => void;
  /** Reports a bug in work that no beat is waiting for. */
  readonly onBug: (error: unknown) => void;
}

export type OpenHeartbeat = (call: HeartbeatCall) => HeartbeatStream;

const nodeIdentity = described<NodeIdentity>(
  {},
  ({ allKeyspaces, copyAddress, dataUuid, keyspaces = [], reportsStored }) => {
    if (allKeyspaces === true && keyspaces.length > 0)
      return new Flaw("contradicts keyspaces; state only one of them", "all_keyspaces");
    return dataUuid === undefined && (copyAddress !== undefined || reportsStored === true)
      ? new Flaw(
          "is needed with copy_address or reports_stored; keep one in the store",
          "data_uuid",
        )
      : undefined;
  },
);

export const HEARTBEAT: MethodRow<Beat, BeatAnswer> = methodRow<Beat, BeatAnswer>(
  SERVICES.ownership,
  "Heartbeat",
  {
    role: "node",
    scope: ({ node }) => registrationScope(node),
    request: described({ node: nodeIdentity }),
  },
);
