/** Many Heartbeat nodes in one process. Each stream has a connection of its own. */

import { systemClock, systemTimers } from "../../../../src/directory/server/transport/system.ts";
import { HeartbeatNode } from "../../../kit/heartbeat-node.ts";
import { until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import { dialHeartbeats } from "../heartbeat-lines.ts";
import { playNodes } from "../node-steps.ts";

const messages = playNodes(async ({ endpoints, tls }, number, onAcquired) => {
  const dial = dialHeartbeats(number, endpoints, tls);
  const served = () => new Set(node.served.map(({ span }) => span.startKey.join()));
  const node: HeartbeatNode = new HeartbeatNode({
    identity: { nodeId: `n${number}`, addresses: [`n${number}.invalid:1`] },
    nowMs: () => systemClock.nowMs(),
    after: (ms, run) => systemTimers.after(ms, run),
    random: Math.random,
    onAnswer: () => served().forEach((range) => onAcquired(range)),
    dial: (attempt, events) => {
      const line = dial(attempt, events);
      return {
        ...line,
        send: (beat) => {
          // These streams bypass Node's HTTP/2, where the other messages are counted.
          messages.renewals++;
          line.send(beat);
        },
      };
    },
  });
  await until(() => node.table.size > 0, "a node has joined", WAIT_MS);
  // The node itself counts a lapse only if that lease is extended after all.
  const overdue = new Set<string>();
  const lapses = (): number => {
    for (const range of node.ranges) {
      const isOverdue = range.order === "serve" && !node.serves(range);
      if (isOverdue) overdue.add(`${range.span.startKey.join()} ${node.deadlineOf(range)}`);
    }
    return node.lapseCount + overdue.size;
  };
  return { served, lapses };
});
