// `cadastre status` names the servers that hold the cluster version.
import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import { FakeDirectory, listedServer } from "./fake-directory.ts";
import { runVerb } from "./run-verb.ts";

test.each([
  [4, [4, 5, 4], "cluster version 4 (held by maxClusterVersion on server 1, 3)\n"],
  [4, [5], "cluster version 4\n"],
  [5, [4], "cluster version 5 (already above maxClusterVersion on server 1)\n"],
])("version %i with the settings %j", async (clusterVersion, settings, line) => {
  const fake = new FakeDirectory();
  const versionHolds = settings.map((maxClusterVersion, at) => ({
    serverId: at + 1,
    maxClusterVersion,
  }));
  const status = { ...fake.status(), clusterVersion, supportedVersion: 5, versionHolds };
  fake.services.cluster.getStatus = () => Promise.resolve(ok(status));
  expect((await runVerb(fake, ["status"])).out).toContain(line);
  expect(JSON.parse((await runVerb(fake, ["status", "-o", "json"])).out)).toMatchObject({
    servers: [{ serverId: 1, maxClusterVersion: settings[0] }],
  });
});

test("the cluster version waits for a silent member, and not for another address", async () => {
  const fake = new FakeDirectory();
  const servers = [listedServer(1, true), listedServer(2, false)];
  const status = { ...fake.status(), clusterVersion: 4, supportedVersion: 5, servers };
  fake.services.cluster.getStatus = () => Promise.resolve(ok(status));
  const world = { servers: { "s1:1": fake.services }, endpoints: ["s1:1", "s9:1"] };
  const { out } = await runVerb(fake, ["status"], world);
  expect(out).toContain("s9:1 refuses connections");
  expect(out).toContain("cluster version 4 (the next waits for server 2)\n");
});
