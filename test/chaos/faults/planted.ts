/**
 * Liars among the honest, to show that the judge would notice: each breaks one promise, in a run
 * that is otherwise as any other, and must be accused of exactly that.
 */

import { assert } from "../../../src/common/base/assert.ts";
import { ok } from "../../../src/common/base/result.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import type { ChannelFactory, ServerChannel } from "../../../src/library/client/channel.ts";
import type { Header } from "../../../src/common/wire/api.ts";
import type { Admitted } from "../../sim/checkers/p16-one-owner.ts";
import type { CheckName } from "../checks/violation.ts";

/** What may be planted, and the check that must find it. */
export const PLANTED = {
  /** A server that answers linearizable look-ups from an old map. */
  "stale-reader": "reads",
  /** A server that acknowledges grants which it has told nobody of. */
  "lost-write": "positions",
  /** A storage node that goes on serving what was granted to another. */
  "second-owner": "one-owner",
} as const satisfies Readonly<Record<string, CheckName>>;

export type Planted = keyof typeof PLANTED;

export function isPlanted(name: string): name is Planted {
  return Object.hasOwn(PLANTED, name);
}

export interface Lies {
  readonly planted: readonly Planted[];
  /** The address of the server that lives in the past, whoever asks it. */
  readonly staleServer: string | undefined;
  /** Whether this client is the one whose grants are lost. */
  readonly losesGrants: boolean;
}

/** The channels of one client, to servers that lie to it as planted. */
export function lyingChannels(lies: Lies, channels: ChannelFactory): ChannelFactory {
  const { losesGrants, planted, staleServer } = lies;
  return (address) => {
    const channel = channels(address);
    if (planted.includes("stale-reader") && address === staleServer) return withOldMap(channel);
    return planted.includes("lost-write") && losesGrants ? withLostGrants(channel) : channel;
  };
}

type Lookup = ServerChannel["services"]["directory"]["lookup"];

const EVERY_RANGE = {
  span: { startKey: new Uint8Array(0), endKey: undefined },
  nodeId: undefined,
  unownedOnly: false,
  pageSize: 1_000,
  pageToken: "",
  read: { kind: "linearizable" },
} as const;

/** Looks everything up in the map as it was at the first look-up. */
function withOldMap(channel: ServerChannel): ServerChannel {
  const { directory } = channel.services;
  let old: ReturnType<typeof directory.listRanges> | undefined;
  const lookup: Lookup = async ({ key, keyspace }, context) => {
    old ??= directory.listRanges({ keyspace, ...EVERY_RANGE }, context);
    const map = await old;
    if (!map.ok) {
      old = undefined;
      return map;
    }
    const { header, ranges } = map.value;
    const range = ranges.find(({ descriptor }) => spanContains(descriptor.span, key));
    assert(range !== undefined, "the ranges of a keyspace tile it");
    const route = { ...range, addresses: [] };
    return ok({ header, staleness: undefined, route });
  };
  return withServices(channel, { directory: { ...directory, lookup } });
}

function withLostGrants(channel: ServerChannel): ServerChannel {
  const { directory, ownership } = channel.services;
  let header: Header | undefined;
  const lookup: Lookup = async (request, context) => {
    const answer = await directory.lookup(request, context);
    if (answer.ok) header = answer.value.header;
    return answer;
  };
  const grant: typeof ownership.grant = async (request, context) =>
    header === undefined
      ? ownership.grant(request, context)
      : ok({ header, outcomes: [], replayed: false });
  return withServices(channel, {
    directory: { ...directory, lookup },
    ownership: { ...ownership, grant },
  });
}

function withServices(
  channel: ServerChannel,
  lying: Partial<ServerChannel["services"]>,
): ServerChannel {
  const { address, services } = channel;
  return { address, services: { ...services, ...lying }, close: () => channel.close() };
}

/** A guard that never forgets what it has admitted, and admits it for ever. */
export class DeafGuard {
  readonly #admitted = new Map<string, Admitted>();

  admitted(really: readonly Admitted[]): readonly Admitted[] {
    for (const one of really) this.#admitted.set(one.name, one);
    return [...this.#admitted.values()];
  }
}
