/**
 * Request ids, what is remembered of an answered request, and the records by which that is stored
 * (law 5). The memory itself is in request-memory.ts.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { brandedUint, type Codec, struct, text, uint } from "../../../../common/base/codec.ts";
import type { StoredFloor } from "./request-floor.ts";

/** Names one mutation of one client. */
export interface RequestId {
  readonly clientId: string;
  /** Counts the client's requests from 1. */
  readonly sequence: number;
  /** A revision of the group that the client had seen when it made the id. */
  readonly seenRevision: Revision;
  /** The client holds the answers of all its requests with a lower sequence. */
  readonly acknowledgedBelow: number;
}

/**
 * Why a request is not run, though nothing is wrong with its command.
 *
 * "requestIdReused": same id, other effect or seen revision. "requestIdExpired": below the client's
 * mark or the floor, outcome unknown. "seenRevisionAhead": the client claims to have seen the
 * future. "requestMemoryFull": it can be sent again as it is.
 */
export type RequestRefusal =
  | "requestIdReused"
  | "requestIdExpired"
  | "seenRevisionAhead"
  | "requestMemoryFull";

/** An answer that was given, and to what. */
export interface StoredAnswer<Answer> {
  readonly sequence: number;
  readonly seenRevision: Revision;
  /** A digest of the request's effect. */
  readonly fingerprint: number;
  readonly answer: Answer;
  /** Of the entry that decided it. The answers of a packed entry share it. */
  readonly revision: Revision;
}

/** The memory as it is stored: its floor, then each client, followed by its answers. */
export type StoredMemory<Answer> =
  | ({ readonly kind: "floor" } & StoredFloor)
  | ({ readonly kind: "client" } & StoredClient)
  | ({ readonly kind: "answer" } & StoredAnswer<Answer>);

export interface StoredClient {
  readonly clientId: string;
  readonly mark: number;
}

const revision = brandedUint<Revision>();

export const requestIdCodec: Codec<RequestId> = struct<RequestId>({
  clientId: text,
  sequence: uint,
  seenRevision: revision,
  acknowledgedBelow: uint,
});
