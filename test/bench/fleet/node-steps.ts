/** What real-nodes.ts asks of a process that plays many nodes, whatever kind of node they are. */

import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { serveSteps } from "../clusters/build-program.ts";
import { countMessages, type Messages } from "./messages.ts";

export interface Holdings {
  /** Ranges that are being served now. */
  readonly served: number;
  /** Leases that have expired at their owner so far. */
  readonly lapses: number;
  /** Nodes at which a lease has expired since the last `mark`. */
  readonly lapsedNodes: number;
  /** Ranges that have come, since the last `mark`, to a node that did not have them then. */
  readonly moved: number;
}

export interface Counts extends Holdings {
  readonly messages: Messages;
}

export interface Place {
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly folder: string;
}

export interface NodesSteps {
  readonly pid: () => Promise<number>;
  /** Starts the joins evenly over `spreadMs`, and answers the errors of those that fail. */
  readonly join: (place: Place, numbers: number[], spreadMs: number) => Promise<string[]>;
  readonly mark: () => Promise<void>;
  readonly read: () => Promise<Counts>;
}

/** One node, of which a process has many. */
export interface Player {
  /** The ranges that it serves now. */
  readonly served: () => ReadonlySet<unknown>;
  readonly lapses: () => number;
}

/** `join` tells `onAcquired` of each range that its node begins to serve. */
export function playNodes(
  join: (place: Place, number: number, onAcquired: (range: unknown) => void) => Promise<Player>,
): Messages {
  const messages = countMessages();
  const nodes: { readonly player: Player; readonly had: Set<unknown>; lapses: number }[] = [];
  let moved = 0;
  const start = async (place: Place, number: number): Promise<void> => {
    const had = new Set<unknown>();
    const player = await join(place, number, (range) => {
      if (!had.has(range)) moved++;
      had.add(range);
    });
    nodes.push({ player, had, lapses: 0 });
  };
  const sum = (of: (node: (typeof nodes)[number]) => number): number =>
    nodes.reduce((all, node) => all + of(node), 0);
  serveSteps<NodesSteps>({
    pid: () => Promise.resolve(process.pid),
    join: async (place, numbers, spreadMs) => {
      const joins = await Promise.allSettled(
        numbers.map((number, at) =>
          delay((spreadMs * at) / numbers.length).then(() => start(place, number)),
        ),
      );
      return joins.flatMap((one) => (one.status === "rejected" ? String(one.reason) : []));
    },
    mark: () => {
      moved = 0;
      for (const node of nodes) {
        node.lapses = node.player.lapses();
        node.had.clear();
        for (const range of node.player.served()) node.had.add(range);
      }
      return Promise.resolve();
    },
    read: () =>
      Promise.resolve({
        served: sum(({ player }) => player.served().size),
        lapses: sum(({ player }) => player.lapses()),
        lapsedNodes: sum(({ player, lapses }) => Number(player.lapses() > lapses)),
        moved,
        messages,
      }),
  });
  return messages;
}
