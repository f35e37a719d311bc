// A server that is asked to stop (SIGTERM) lets others lead first: writers wait for no election.

import { expect, onTestFinished, test } from "vitest";
import type { Client } from "../../../src/library/client/client.ts";
import type { Owner } from "../../../src/common/wire/api.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { there } from "../../kit/there.ts";
import { untilMore } from "../../kit/processes/waiting.ts";

const SHARD = 1;
const WRITES = 50;
/**
 * A stopping server gives up on the transfer after 200 ms, which a busy machine can miss. So the
 * test stops leaders until it sees a transfer complete. `failover-stopped` measures the pause.
 */
const STOPS_MAX = 8;
const TRANSFER = ["transferStarted", "steppedDown"];

async function registered(client: Client): Promise<Owner> {
  const nodeId = "n1";
  const { incarnation } = await client.ownership.register({
    nodeId,
    dataUuid: "00000000000000000000000000000001",
    addresses: ["127.0.0.1:1"],
    zone: "",
    labels: {},
    capacity: 0,
  });
  const owner = { nodeId, incarnation };
  await client.ownership.openSession({ owner, group: SHARD as never });
  return owner;
}

/** Writes one after the other until it is stopped. */
class Writer {
  writes = 0;
  readonly failures: unknown[] = [];
  #isStopped = false;

  async run(client: Client, owner: Owner): Promise<void> {
    while (!this.#isStopped) {
      try {
        await client.ownership.openSession({ owner, group: SHARD as never });
        this.writes++;
      } catch (error) {
        this.failures.push(error);
      }
    }
  }

  stop(): void {
    this.#isStopped = true;
  }
}

/** A campaign begins with a pre-vote, unless the leader has asked for it in a transfer. */
function leadershipEvents(output: readonly string[]): string[] {
  const event = /(?<="event":")(transferStarted|steppedDown|becamePreCandidate)(?=","group":1\b)/g;
  return output.join("").match(event) ?? [];
}

test("the leader stops while clients write: no call fails, and none waits for an election", async () => {
  const cluster = await RealCluster.start(3, { log: { level: "debug", format: "json" } });
  const client = realClient(cluster.endpoints, "writer");
  const writer = new Writer();
  onTestFinished(() => {
    writer.stop();
    client.close();
  });
  const writing = writer.run(client, await registered(client));
  const stops: string[][] = [];
  while (stops.length < STOPS_MAX) {
    await untilMore(WRITES, "writes", () => writer.writes);
    const leader = there(await cluster.leaderOf(SHARD));
    cluster.output.length = 0;
    expect(await cluster.terminate(leader)).toBe(0);
    await untilMore(WRITES, "writes", () => writer.writes);
    const events = leadershipEvents(cluster.output);
    expect(events).toContain("transferStarted");
    stops.push(events);
    if (events.join() === TRANSFER.join()) break;
    await cluster.startServer(leader);
    await cluster.waitReady();
  }
  writer.stop();
  await writing;
  expect(writer.failures).toEqual([]);
  expect(stops).toContainEqual(TRANSFER);
}, 300_000);
