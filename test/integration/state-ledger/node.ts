// node.ts ID KEYSPACE PORT TRANSFER_PORT DATA_DIR
// A storage node on the ready store that serves the accounts of test/kit/ledger.
import { createServer } from "node:http";
import path from "node:path";
import { setTimeout } from "node:timers/promises";
import type * as library from "../../../src/index.ts";
import type { StateContext } from "../../../src/index.ts";
import type * as level from "../../../src/library/level/index.ts";
import { fire, type Order, post, statementOf, type Tools } from "../../kit/ledger/account.ts";

// The package's own names, as a user has them. Their types exist only after a build.
const [MAIN, LEVEL] = ["cadastre", "cadastre/level"];
const { connect } = (await import(MAIN)) as typeof library;
const { openLevelStore } = (await import(LEVEL)) as typeof level;

const [id = "", keyspace = "", port = "", transferPort = "", dataDir = ""] = process.argv.slice(2);
const cadastre = connect(process.env["CADASTRE_ENDPOINTS"] ?? "", { timeoutMs: 30_000 });
const routes = await cadastre.routes(keyspace);
const node = await cadastre.join({
  id,
  dataDir,
  keyspaces: [keyspace],
  address: `127.0.0.1:${port}`,
  transferAddress: `127.0.0.1:${transferPort}`,
  mover: await openLevelStore(path.join(dataDir, "state")),
  wait: true,
});

function toolsOf({ state }: StateContext): Tools {
  return {
    state,
    keyspace,
    nowMs: () => Date.now(),
    pause: () => setTimeout(Math.random() * 10),
    send: async (key, order) => {
      const { status } = await routes.request(key, { method: "POST", body: JSON.stringify(order) });
      if (status !== 200) throw new Error(`the payment was answered with status ${status}`);
    },
  };
}

node.alarm(async (context) => {
  process.stdout.write("an alarm runs\n");
  await fire(toolsOf(context));
});
const listener = node.http(async (context, { method }) => {
  if (method === "GET") return { body: JSON.stringify(await statementOf(toolsOf(context))) };
  return await post(toolsOf(context), JSON.parse(context.body.toString()) as Order);
});
createServer(listener).listen(Number(port), "127.0.0.1");
process.once("disconnect", () => process.exit());
