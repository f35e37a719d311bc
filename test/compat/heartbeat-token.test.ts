// A node on `Heartbeat` keeps its token while all servers are stopped and upgraded.
import { expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../src/common/base/cluster-version.ts";
import * as today from "../../src/directory/server/process/server-core.ts";
import { LEASE_MS, Rig, startsOf } from "../directory/server/heartbeat/rig.ts";
import { moduleOf, releasedBuild } from "../kit/processes/builds.ts";

const build = await releasedBuild("0.5.0");
const released = moduleOf<typeof today>(build, "server/process/server-core.js");

test("a node that joined servers of 0.5.0 goes on with its token", async () => {
  let coreOf: (id: number) => typeof today.createServerCore = () => released.createServerCore;
  const rig = await Rig.start({ coreOf: (id) => coreOf(id) });
  const node = await rig.owner("a", ["", "m"]);
  const { incarnation } = rig.root.nodes.get("a") ?? {};
  expect(node.token[0]).toBe(1);

  coreOf = () => today.createServerCore;
  rig.restartAll();
  await rig.pass(3 * LEASE_MS);
  expect(rig.root.version).toBe(SUPPORTED_VERSION);
  expect([node.exit, node.token[0], startsOf(node)]).toEqual([undefined, 2, ["", "m"]]);
  expect(rig.root.nodes.get("a")?.incarnation).toBe(incarnation);
});
