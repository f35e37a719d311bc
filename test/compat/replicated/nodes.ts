/**
 * Storage nodes of any build that replicate the keyspace "kv", and the operator's part in
 * it. `cleanUp` ends them.
 */

import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Client, Descriptor } from "../../../src/library/client/index.ts";
import { NodeGroup } from "../../kit/processes/nodes.ts";
import { comesTrue, delay, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";

export const KEYSPACE = "kv";
export const NODE_IDS: readonly string[] = ["a", "b", "c"];

const POLL_MS = 100;

export class ReplicatedNodes extends NodeGroup {
  readonly #client: Client;

  constructor(client: Client, ...group: ConstructorParameters<typeof NodeGroup>) {
    super(...group);
    this.#client = client;
  }

  async ranges(keyspace: string = KEYSPACE): Promise<Descriptor[]> {
    const { ranges } = await this.#client.directory.listRanges({ keyspace });
    return ranges.map(({ descriptor }) => descriptor);
  }

  async isCopied(keyspace: string): Promise<boolean> {
    return (await this.ranges(keyspace)).every(isCopied);
  }

  /** Waits until every range has an owner and an in-sync copy on each node. */
  untilCopied(): Promise<void> {
    return this.untilEach("every range has all its copies", isCopied);
  }

  /** Hands the ranges over to these nodes, which take one each in turn. */
  handOver(owners: readonly string[]): Promise<void> {
    return this.untilEach(`the owners are ${owners.join()}`, async (range, at) => {
      const toNodeId = there(owners[at % owners.length]);
      if (!isCopied(range)) return false;
      if (range.owner?.nodeId === toNodeId) return true;
      const move = { ...expectedOf(range), group: range.group, toNodeId, settleMs: 1 };
      // The cluster rejects this while the range still has a move, so the next poll tries again.
      await this.#client.moves.startMove(move).catch((error: Error) => {
        if (error.name !== "CoordinationError") throw error;
      });
      return false;
    });
  }

  /** On a timeout, the error shows the ranges and what the nodes have printed. */
  async untilEach(
    what: string,
    holds: (range: Descriptor, at: number) => boolean | Promise<boolean>,
  ): Promise<void> {
    const holdsForAll = async (): Promise<boolean> => {
      await delay(POLL_MS);
      const answers = (await this.ranges()).map(async (range, at) => holds(range, at));
      return (await Promise.all(answers)).every(Boolean);
    };
    if (await comesTrue(holdsForAll, WAIT_MS)) return;
    const ranges = (await this.ranges()).map(({ rangeId, owner, replicas }) =>
      JSON.stringify({ rangeId, owner, replicas }),
    );
    throw new Error([`timed out waiting until ${what}`, ...ranges, ...this.outputs()].join("\n"));
  }
}

function isCopied({ owner, replicas }: Descriptor): boolean {
  return owner !== undefined && replicas.filter(({ inSync }) => inSync).length === NODE_IDS.length;
}
