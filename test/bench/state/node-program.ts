/**
 * The storage node of the scenario `state`: a counter for each key, behind `node.http` on
 * `cadastre/level`. It uses `context.state` in the keyspace "state", and otherwise `store.update`.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import path from "node:path";
import type * as cadastre from "../../../src/index.ts";
import type * as level from "../../../src/library/level/index.ts";
import { fromBuild, serveSteps } from "../clusters/build-program.ts";
import type { NodeSteps } from "../replication/node-program.ts";

const { connect } = await fromBuild<typeof cadastre>("index.js");
const { openLevelStore } = await fromBuild<typeof level>("level/index.js");

serveSteps<Pick<NodeSteps, "join">>({
  join: async ({ dataDir, endpoints, id, keyspace, port }) => {
    const store = await openLevelStore(path.join(dataDir, "values"));
    const place = { id, dataDir, address: `127.0.0.1:${port}`, keyspaces: [keyspace] };
    const node = await connect(endpoints).join({ ...place, mover: store });
    const listener = keyspace === "state" ? withState(node) : withUpdate(node, store);
    await once(
      createServer({ keepAliveTimeout: 0 }, listener).listen(port, "127.0.0.1"),
      "listening",
    );
    return process.pid;
  },
});

function withState(node: cadastre.StorageNode): ReturnType<typeof node.http> {
  return node.http(async ({ state }, { method }) => {
    const old = Number((await state.get("count")) ?? 0);
    if (method === "GET") return { body: String(old) };
    const value = String(old + 1);
    state.put("count", value);
    return { body: value };
  });
}

function withUpdate(
  node: cadastre.StorageNode,
  store: level.LevelStore,
): ReturnType<typeof node.http> {
  return node.http(async (context, { method }) => {
    if (method === "GET") return { body: String((await store.get(context)) ?? 0) };
    return store.update(context, (old) => {
      const value = String(Number(old ?? 0) + 1);
      return { value, result: { body: value } };
    });
  });
}
