/**
 * Watches (proto/cadastre/v1/directory.proto). A frame is a oneof in the proto and a union inside.
 */

import type { GroupId, Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { WHOLE_SPAN } from "../../base/span.ts";
import { described } from "../described.ts";
import type {
  Changes,
  HandedOn,
  Header,
  Owner,
  Snapshot,
  WatchRequest,
} from "../generated/messages.ts";
import { RESUME_TOKEN_BYTES_MAX } from "../limits.ts";
import { type Codec, Flaw, mapped, optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bytes, flag, uint32, uint64 } from "../protobuf/scalars.ts";
import { serverStream, type StreamRpc } from "../rpc.ts";
import { addresses, header, owner } from "./common.ts";

export type { RangeChange } from "../generated/messages.ts";

/** Where one incarnation of a storage node is reached. */
export interface NodeAddresses {
  readonly owner: Owner;
  readonly addresses: readonly string[];
  /** Of the shard, at which this was so. Against a look-up's revision, too, the higher holds. */
  readonly revision: Revision;
}

export interface ToldAddresses extends NodeAddresses {
  /** Whose revision it is. `client.watch()` sets it if that is not the frame's own shard. */
  readonly group?: GroupId;
}

export type WatchFrame = {
  readonly header: Header;
  /** undefined in the middle of a snapshot or revision: wait for the rest before acting on it. */
  readonly resumeToken: Bytes | undefined;
  /**
   * Only with `withAddresses`, on frames with a token: first all nodes, then those that changed.
   */
  readonly addresses?: readonly ToldAddresses[];
  /**
   * More addresses follow in the next frame. `client.watch()` reassembles them and never sets it.
   */
  readonly moreAddresses?: true;
  /** Since the last token. A snapshot in a watch that names a group lists all so far. */
  readonly handedOn?: readonly HandedOn[];
  /** On progress with `ownerIncarnation`: when the node was last asked for a readiness report. */
  readonly summonedRevision?: Revision | undefined;
  /** On progress with `sparseProgress`: unless something happens, the next frame takes so long. */
  readonly nextFrameMs?: number | undefined;
} & (
  | ({ readonly kind: "snapshot" } & Snapshot)
  | ({ readonly kind: "changes" } & Changes)
  | { readonly kind: "progress" }
);

const resumeToken = optional(bytes(RESUME_TOKEN_BYTES_MAX));

export const watchRequest: Codec<WatchRequest> = described({}, (request) =>
  request.span !== WHOLE_SPAN && request.keyspace === undefined
    ? new Flaw("is empty; a span needs a keyspace", "keyspace")
    : undefined,
);

interface FrameFields {
  readonly header: Header;
  readonly resumeToken: Bytes | undefined;
  readonly snapshot: Snapshot | undefined;
  readonly changes: Changes | undefined;
  readonly progress: object | undefined;
  readonly addresses: readonly NodeAddresses[] | undefined;
  readonly moreAddresses: boolean | undefined;
  readonly handedOn: readonly HandedOn[] | undefined;
  readonly summonedRevision: Revision | undefined;
  readonly nextFrameMs: number | undefined;
}

const handedOn: Codec<HandedOn> = described();

const frameFields: Codec<FrameFields> = message({
  header,
  resumeToken,
  snapshot: present(described()),
  changes: present(described()),
  progress: present(message({})),
  addresses: optional(list(message({ owner, addresses, revision: uint64({ min: 1 }) }))),
  moreAddresses: flag,
  handedOn: optional(list(handedOn)),
  summonedRevision: optional(uint64()),
  nextFrameMs: optional(uint32()),
});

export const watchFrame: Codec<WatchFrame> = mapped(
  frameFields,
  (fields) => {
    const common = {
      header: fields.header,
      resumeToken: fields.resumeToken,
      ...(fields.addresses && { addresses: fields.addresses }),
      ...(fields.moreAddresses && { moreAddresses: fields.moreAddresses }),
      ...(fields.handedOn && { handedOn: fields.handedOn }),
      ...(fields.summonedRevision && { summonedRevision: fields.summonedRevision }),
      ...(fields.nextFrameMs && { nextFrameMs: fields.nextFrameMs }),
    };
    if (fields.snapshot) return { ...common, kind: "snapshot", ...fields.snapshot };
    if (fields.changes) return { ...common, kind: "changes", ...fields.changes };
    return fields.progress ? { ...common, kind: "progress" } : new Flaw("is missing", "frame");
  },
  (frame) => ({
    header: frame.header,
    resumeToken: frame.resumeToken,
    snapshot: frame.kind === "snapshot" ? frame : undefined,
    changes: frame.kind === "changes" ? frame : undefined,
    progress: frame.kind === "progress" ? frame : undefined,
    addresses: frame.addresses,
    moreAddresses: frame.moreAddresses,
    handedOn: frame.handedOn,
    summonedRevision: frame.summonedRevision,
    nextFrameMs: frame.nextFrameMs,
  }),
);

export const watch: StreamRpc<"directory", WatchRequest, WatchFrame> = serverStream(
  "directory",
  "Watch",
  {
    role: "reader",
    scope: ({ keyspace, nodeId }) => ({
      node: nodeId,
      keyspaces: keyspace === undefined ? undefined : [keyspace],
    }),
    request: watchRequest,
    answer: watchFrame,
  },
);
