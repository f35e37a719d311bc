/**
 * What all reads share: the staleness that is reported, pages, and partial answers.
 */

import type { GroupId } from "../../base/brands.ts";
import { described } from "../described.ts";
import type { Header, Staleness } from "../generated/messages.ts";
import { PAGE_TOKEN_CHARS_MAX } from "../limits.ts";
import { type Codec, optional } from "../protobuf/codec.ts";
import { numbers } from "../protobuf/messages.ts";
import { text } from "../protobuf/scalars.ts";
import type { Loose } from "../rpc.ts";

/** What an answered read carries beside its data. */
export interface ReadAnswer {
  readonly header: Header;
  /** From a server only with a local read; from a router always. */
  readonly staleness: Staleness | undefined;
}

export interface ShardChoice {
  /** Ask only this metadata shard. Default: the server finds it. */
  readonly group?: GroupId | undefined;
}

export interface PageRequest {
  readonly pageSize: number;
  readonly pageToken: string;
}

export interface PartialRequest {
  /** Asks for an answer even if some metadata shards give none (law 41). */
  readonly allowPartial?: boolean | undefined;
}

export interface PartialAnswer {
  /** The shards that did not answer. It is absent if the answer is whole. */
  readonly unavailableGroups?: readonly GroupId[] | undefined;
}

export const unavailableGroups: Codec<readonly GroupId[] | undefined> = optional(
  numbers({ min: 1 }),
);

export const staleness: Codec<Staleness | undefined> = optional(described());

export const pageToken: Codec<string> = text({ max: PAGE_TOKEN_CHARS_MAX });

export function pageRequest<Input extends Loose<PageRequest>>(input: Input): Input & PageRequest {
  return { ...input, pageSize: input.pageSize ?? 0, pageToken: input.pageToken ?? "" };
}
