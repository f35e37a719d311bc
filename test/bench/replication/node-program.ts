/**
 * The storage node of the replication scenarios: `cadastre/level` behind `node.run`, served as JSON
 * over `node:http`. It counts what other nodes send to its store.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import path from "node:path";
import type * as cadastre from "../../../src/index.ts";
import type * as level from "../../../src/library/level/index.ts";
import { fromBuild, serveSteps } from "../clusters/build-program.ts";
import { readJson, type StoreRequest } from "./transport.ts";

export interface NodePlace {
  readonly endpoints: readonly string[];
  readonly keyspace: string;
  readonly id: string;
  readonly port: number;
  readonly dataDir: string;
}

export interface NodeSteps {
  /** Returns the process id. */
  readonly join: (place: NodePlace) => Promise<number>;
  /** The bytes of keys and values that were applied since the last call, by value size. */
  readonly takeReceived: () => Promise<ReadonlyMap<number, number>>;
  /** Hands the ranges over, and frees the port and the directory. */
  readonly leave: () => Promise<void>;
}

const { connect } = await fromBuild<typeof cadastre>("index.js");
const { openLevelStore } = await fromBuild<typeof level>("level/index.js");
let received = new Map<number, number>();
let store: level.LevelStore;
let node: cadastre.StorageNode;

const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
  readJson<StoreRequest>(request)
    .then(serve)
    .then(
      (result) => response.end(JSON.stringify(result)),
      () => response.destroy(),
    );
});

serveSteps<NodeSteps>({
  join: async ({ dataDir, endpoints, id, keyspace, port }) => {
    store = await openLevelStore(path.join(dataDir, "values"));
    countApplied(store);
    const place = { id, dataDir, address: `127.0.0.1:${port}`, keyspaces: [keyspace] };
    node = await connect(endpoints).join({ ...place, mover: store });
    await once(server.listen(port, "127.0.0.1"), "listening");
    return process.pid;
  },
  takeReceived: () => {
    const taken = received;
    received = new Map();
    return Promise.resolve(taken);
  },
  leave: async () => {
    await node.leave();
    server.close().closeAllConnections();
    await store.close();
  },
});

function serve({ claim, value }: StoreRequest): Promise<unknown> {
  if (value !== undefined) return node.run(claim, (context) => store.put(context, value));
  return node.run(claim, async (context) => (await store.get(context))?.toString(), {
    readOnly: true,
  });
}

/** Namespaces that start with "#" hold the library's own records, which are not data. */
function countApplied(mover: cadastre.RangeMover): void {
  const apply = mover.apply.bind(mover);
  mover.apply = (changes) => {
    for (const { entries, namespace } of changes) {
      if (namespace.startsWith("#")) continue;
      for (const { key, value } of entries) {
        const size = value?.length ?? 0;
        received.set(size, (received.get(size) ?? 0) + key.length + size);
      }
    }
    return apply(changes);
  };
}
