/**
 * An application built on the released library. It keeps writing to the storage nodes and to the
 * directory, each time under a new name, so that every acknowledged write can be looked for later.
 */

import { listAllNodes } from "../../../src/cli/verbs/directory/nodes.ts";
import type { Client } from "../../../src/library/client/index.ts";
import { type Build, libraryOf } from "../../kit/processes/builds.ts";
import { delay, until, WAIT_MS } from "../../kit/processes/waiting.ts";

const PAUSE_MS = 250;

export interface Load {
  readonly client: Client;
  /** Resolves when both kinds of write have been acknowledged again; throws if one has failed. */
  progress(): Promise<void>;
  /** Stops writing, and returns the acknowledged writes that cannot be read back. */
  lostWrites(): Promise<string[]>;
  close(): void;
}

export async function startLoad(
  build: Build,
  endpoints: readonly string[],
  keyspace: string,
): Promise<Load> {
  const { connect, DemoClient, NodeStubs } = libraryOf(build);
  const client = connect(endpoints, { defaultDeadlineMs: WAIT_MS });
  const nodes = new NodeStubs();
  const routes = await client.routes({ keyspace });
  const store = new DemoClient({ routes, nodes, clientId: "load", deadlineMs: WAIT_MS });
  const failures: unknown[] = [];
  const stopping = new AbortController();

  const keepWriting = (write: (name: string) => Promise<unknown>) => {
    const acknowledged: string[] = [];
    const run = async (): Promise<void> => {
      while (!stopping.signal.aborted) {
        const name = `write-${acknowledged.length}`;
        await write(name);
        acknowledged.push(name);
        await delay(PAUSE_MS);
      }
    };
    return { acknowledged, ended: run().catch((error: unknown) => void failures.push(error)) };
  };
  const values = keepWriting((name) => store.put(Buffer.from(name), Buffer.from(name)));
  const node = { dataUuid: "0".repeat(32), addresses: ["127.0.0.1:1"], zone: "", capacity: 0 };
  const registrations = keepWriting((nodeId) =>
    client.ownership.register({ ...node, nodeId, labels: {} }),
  );
  const throwFailure = (): void => {
    if (failures.length > 0) throw new Error("a write has failed", { cause: failures[0] });
  };

  return {
    client,
    progress: async () => {
      for (const { acknowledged } of [values, registrations]) {
        const goal = acknowledged.length + 2;
        await until(() => failures.length > 0 || acknowledged.length >= goal, 2 * WAIT_MS);
      }
      throwFailure();
    },
    lostWrites: async () => {
      stopping.abort();
      await Promise.all([values.ended, registrations.ended]);
      throwFailure();
      const registered = new Set((await listAllNodes(client, {})).nodes.map((one) => one.nodeId));
      const lost = registrations.acknowledged.filter((name) => !registered.has(name));
      for (const name of values.acknowledged) {
        const { value = [] } = await store.get(Buffer.from(name));
        if (Buffer.from(value).toString() !== name) lost.push(`the value of ${name}`);
      }
      return lost;
    },
    close: () => {
      stopping.abort();
      nodes.close();
      client.close();
    },
  };
}
