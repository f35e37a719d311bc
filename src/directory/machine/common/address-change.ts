/**
 * Other addresses for a live incarnation (law 13): one command, the same for root and shards. Its
 * sequence is the storage node's own, so that the order in which calls arrive does not matter.
 */

import type { Incarnation } from "../../../common/base/brands.ts";
import { brandedUint, type Codec, list, struct, text, uint } from "../../../common/base/codec.ts";

export interface AddressChange {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  /** From 1, within the incarnation. */
  readonly sequence: number;
  readonly addresses: readonly string[];
}

/** Without effect unless its sequence is the highest so far. Changes no range and no deadline. */
export interface SetAddresses extends AddressChange {
  readonly kind: "setAddresses";
}

export const addressChangeCodec: Codec<AddressChange> = struct<AddressChange>({
  nodeId: text,
  incarnation: brandedUint<Incarnation>(),
  sequence: uint,
  addresses: list(text),
});
