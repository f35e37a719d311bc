// `cadastre status`: one screen, also with dead servers.
import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import { problemsOf } from "../../../src/directory/health/problems.ts";
import { FakeDirectory, listedServer } from "./fake-directory.ts";
import { runVerb } from "./run-verb.ts";

function demo(): FakeDirectory {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo", ["g"]);
  fake.addNode("n1");
  fake.addNode("n2", { sessionOpen: false });
  const verdict = { verdict: "healthy", problems: [], nodes: [], groups: [] };
  fake.services.directory.getVerdict = () =>
    Promise.resolve(ok({ ...verdict, header: fake.header() }));
  return fake;
}

/** Its status, but as one of three servers of which it alone answers. */
function withThreeServers(fake: FakeDirectory): void {
  const alone = fake.status();
  const servers = [1, 2, 3].map((id) => listedServer(id, id === 1));
  const groups = alone.groups.map((group) => ({
    ...group,
    role: "follower" as const,
    leaderServerId: undefined,
    membership: { ...group.membership, voterServerIds: servers.map(({ serverId }) => serverId) },
  }));
  fake.services.cluster.getStatus = () => Promise.resolve(ok({ ...alone, servers, groups }));
}

test("the screen of a healthy server", async () => {
  const run = await runVerb(demo(), ["status"]);
  expect(run).toMatchObject({ exit: 0, err: "" });
  expect(run.out).toBe(
    [
      "healthy: 1 of 1 server answers; it cannot lose another server",
      "cluster test (c1), version 0.1.0, cluster version 2",
      "",
      "GROUP    LEADER    TERM  COMMIT  APPLIED  REPLICAS",
      "0 root   server 1     3     102      102  1 of 1, quorum 1",
      "1 shard  server 1     3     102      102  1 of 1, quorum 1",
      "",
      "SERVER  ADDRESS  ROLE        LAG     UP  VERSION    ANSWER",
      "1       s1:1     leads 0, 1    0  1m 5s  0.1.0 (1)  ok, 0ms",
      "",
      "KEYSPACE  RANGES  UNOWNED",
      "demo           2        2",
      "",
      "2 storage nodes, 1 without a session",
      "serving every keyspace: n1, n2 (to limit a node, restart it with `keyspaces` or --keyspace)",
      "",
    ].join("\n"),
  );
});

test("dead servers are rows with their error, and without a quorum the exit is 7", async () => {
  const fake = demo();
  withThreeServers(fake);
  const run = await runVerb(fake, ["status"]);
  expect(run.exit).toBe(7);
  expect(run.out).toContain(
    "no quorum: server 2 is out of service (and 1 more)\n1 of 3 servers answers; only local reads",
  );
  expect(run.out).toContain(
    "2       s2:1     -           -      -  -          ERROR s2:1 refuses connections",
  );
  expect(run.out).toContain("keyspaces unknown: the cluster is unavailable");
  expect(run.err).toBe("");
});

test("a server that takes no part says why on its row (law 30)", async () => {
  const fake = demo();
  const abstention = { reason: "regressed", details: "it fell back; keep its folder" };
  const status = { ...fake.status(), abstention };
  fake.services.cluster.getStatus = () => Promise.resolve(ok(status));
  const run = await runVerb(fake, ["status"]);
  expect(run.out).toContain(
    "1       s1:1     none    0  1m 5s  0.1.0 (1)  INACTIVE, " +
      "regressed: it fell back; keep its folder",
  );
  const json = await runVerb(fake, ["status", "-o", "json"]);
  expect(json.json()).toMatchObject({
    servers: [{ serverId: 1, abstention: "regressed: it fell back; keep its folder" }],
  });
});

test("when nobody answers, the screen says why, with exit 7", async () => {
  const run = await runVerb(demo(), ["status"], { servers: {}, endpoints: ["s8:1", "s9:1"] });
  expect(run.exit).toBe(7);
  expect(run.out).toMatch(/^unknown: nothing answered at 2 addresses .*\n.*peer or HTTP port/);
  expect(run.out).toContain("s9:1 refuses connections");
  const json = await runVerb(demo(), ["status", "-o", "json"], {
    servers: {},
    endpoints: ["s8:1"],
  });
  expect(json.json()).toMatchObject({ verdict: "noQuorum", verdictKnown: false });
  expect(run.out + json.out).not.toMatch(/ quorum|local reads|unavailable|out of service/);
});

test.each([
  ["notAdmitted", [1, 2], /^starting: .*\n2 of 3 servers answer .*\n.*: start server 3\n/],
  ["notAdmitted", [1, 2, 3], /^starting: .*\n3 of 3 servers answer .*\n.*peer ports\n/],
  ["removed", [1], /^unknown: only inactive servers answer/],
])("servers that are %s (%j) give no verdict, and need no start", async (reason, ids, head) => {
  const listed = [1, 2, 3].map((id) => listedServer(id, false));
  const running = listed.slice(0, ids.length).map(({ grpcAddress, serverId }) => {
    const fake = demo();
    const own = fake.status();
    const abstention = { reason, details: reason === "removed" ? "stop it" : "start server 2" };
    fake.status = () => ({
      ...own,
      header: { ...own.header, serverId },
      servers: listed,
      abstention,
    });
    return [grpcAddress, fake.services] as const;
  });
  const servers = Object.fromEntries(running);
  const run = await runVerb(demo(), ["status"], { servers, endpoints: Object.keys(servers) });
  expect(run.exit).toBe(7);
  expect(run.out).toMatch(head);
  expect(run.out).not.toMatch(/quorum|no member answers|local reads/);
  for (const id of ids)
    expect(run.out).not.toMatch(new RegExp(`start server ${id}|^server ${id} .*start it`, "m"));
});

test("JSON has every part, and null for what is not known", async () => {
  const run = await runVerb(demo(), ["status", "-o", "json"]);
  expect(run.json()).toMatchObject({
    verdict: "healthy",
    canLose: 0,
    groups: [{ group: 0, leaderServerId: 1, term: "3", commitIndex: "102" }, { group: 1 }],
    servers: [{ serverId: 1, reachable: true, error: null, appliedLag: "0" }],
    keyspaces: [{ name: "demo", rangeCount: "2", unownedCount: "2" }],
    nodeCount: 2,
    nodesWithoutSession: 1,
    contentsError: null,
  });
  const dead = await runVerb(demo(), ["status", "-o", "json"], {
    servers: {},
    endpoints: ["s9:1"],
  });
  expect(dead.json()).toMatchObject({ verdict: "noQuorum", keyspaces: null, clusterId: null });
});

test.each([
  ["1", 0],
  ["2", 7],
])("a server's word on shard %s counts only if no replica answers", async (subject, exit) => {
  const fake = demo();
  const problems = problemsOf([{ kind: "noQuorum", subject, cause: "none answers" }]);
  const answer = { header: fake.header(), verdict: "noQuorum", problems, nodes: [], groups: [] };
  fake.services.directory.getVerdict = () => Promise.resolve(ok(answer));
  expect(await runVerb(fake, ["status"])).toMatchObject({ exit });
});

test("without a list, keyspaces show the problems", async () => {
  const fake = demo();
  fake.services.directory.getVerdict = new FakeDirectory().services.directory.getVerdict;
  const { listKeyspaces } = fake.services.keyspaces;
  fake.services.keyspaces.listKeyspaces = async (request, context) => {
    const page = await listKeyspaces(request, context);
    if (!page.ok) return page;
    const lacking = { replicas: 2, missingCopies: 1 };
    return ok({
      ...page.value,
      keyspaces: page.value.keyspaces.map((one) => ({ ...one, ...lacking })),
    });
  };
  const { out } = await runVerb(fake, ["status"]);
  expect(out).toMatch(/^degraded.*\n.*\n(server 1 .*\n.*\n)?keyspace demo: 1 of 4 copies missing/);
  expect(out).toContain("did not list the cluster's problems");
});
