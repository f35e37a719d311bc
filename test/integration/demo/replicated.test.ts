// The replicated key-value store on real processes, with LevelDB and the gRPC transfer port.
import { rmSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import { type Cadastre, connect } from "../../../src/index.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { there } from "../../kit/there.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const IDS = ["a", "b", "c"];

let cluster: RealCluster;
let cadastre: Cadastre;
let fleet: LocalFleet;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  cadastre = connect(cluster.endpoints);
  await cadastre.ensureKeyspace("kv", {
    kind: "range",
    replicas: 2,
    minInSync: 1,
    leaseMs: 4_000,
    repairAfterMs: 0,
  });
  fleet = new LocalFleet({ endpoints: cluster.endpoints, keyspace: "kv", folder: freshFolder() });
  const ports = await freePorts(IDS.length);
  await Promise.all(IDS.map((id, at) => fleet.start(id, there(ports[at]), `--zone=z${at}`)));
}, WAIT_MS);

afterAll(async () => {
  await fleet.close();
  await cadastre.close();
});

/** Waits for two copies in sync, on other nodes than `dead`. */
async function replicated(dead = ""): Promise<Descriptor> {
  let range: Descriptor | undefined;
  await until(async () => {
    range = (await cadastre.client.directory.lookup({ keyspace: "kv", key: "" })).route.descriptor;
    const { replicas } = range;
    return replicas.length === 2 && replicas.every((one) => one.inSync && one.nodeId !== dead);
  }, WAIT_MS);
  return there(range);
}

async function killOwner(range: Descriptor): Promise<string> {
  const { nodeId } = there(range.owner);
  await fleet.kill(nodeId);
  rmSync(fleet.dataDirOf(nodeId), { recursive: true });
  return nodeId;
}

test("a range moves and twice loses its owner's disk under load, and no request fails", async () => {
  const { client } = cadastre;
  const first = await replicated();
  const routes = await client.routes({ keyspace: "kv" });
  const nodes = new NodeStubs();
  const clientOf = (): DemoClient => new DemoClient({ routes, nodes, clientId: "once" });
  const key = Buffer.from("apple");
  const written = await clientOf().put(key, Buffer.from("red"));
  const writers = new Writers(fleet.keyValues(routes));

  const toNodeId = there(IDS.find((id) => first.replicas.every(({ nodeId }) => nodeId !== id)));
  const { move } = await client.moves.startMove({ ...expectedOf(first), toNodeId, settleMs: 200 });
  const stepNow = async (): Promise<string> => (await client.moves.getMove(move)).move.step;
  await until(async () => /done|aborted/.test(await stepNow()), WAIT_MS);
  const moved = await replicated();
  expect([await stepNow(), moved.owner?.nodeId]).toEqual(["done", toNodeId]);
  await until(async () => (await clientOf().get(key, 5_000)).nodeId !== toNodeId, WAIT_MS);

  // After the second kill, only the copy that was rebuilt after the first is left.
  await killOwner(await replicated(await killOwner(moved)));
  const repeated = await clientOf().put(key, Buffer.from("green"));
  expect(repeated.value).toEqual({ epoch: written.value.epoch, replayed: true });
  expect(String((await clientOf().get(key)).value)).toBe("red");
  const { checked, lost } = await writers.verify();
  expect([checked > 0, lost, writers.takeTally().failed]).toEqual([true, [], 0]);
  nodes.close();
}, 180_000);
