// A pod joins real servers with nothing but its service-account token.
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { connect } from "../../../src/index.ts";
import { podClaims } from "../../directory/server/auth/pod-claims.ts";
import { Pki } from "../../common/tls/pki.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";

test("a pod acts only as the node of its name, and the history names each subject", async () => {
  const pki = await Pki.create();
  const [pod, job] = [podClaims("store", "store-0"), { sub: "repo:acme/ops:ref:refs/heads/main" }];
  const subjects = [
    { subject: pod.sub, role: "node", nodeId: "{/kubernetes.io/pod/name}" },
    { subject: "repo:acme/*:ref:refs/heads/main", role: "operator", keyspaces: ["kv"] },
  ];
  const config = { tls: await pki.issue("peer/1"), auth: { keySet: pki.keySet, subjects } };
  const cluster = await RealCluster.prepare(1, config);
  onTestFinished(() => pki.remove());
  await cluster.startServer(1);
  const open = async (claims: object) => {
    const tokenFile = pki.write(await pki.token({ ...claims, cadastre_role: undefined }));
    const opened = connect(cluster.endpoints, {
      tls: { ca: pki.ca, tokenFile },
      timeoutMs: WAIT_MS,
    });
    onTestFinished(() => opened.close());
    return opened;
  };
  const [store, operator] = [await open(pod), await open(job)];
  await operator.ensureKeyspace("kv", { kind: "range", data: "none", leaseMs: 3_000 });
  const options = { address: "127.0.0.1:1", keyspaces: ["kv"], leaveTimeoutMs: 100 };
  const join = (id: string) => store.join({ ...options, id, dataDir: path.join(cluster.dir, id) });
  await expect(join("store-1")).rejects.toThrow("may act only as itself");
  const node = await join("store-0");
  await expect.poll(() => node.ranges(), { timeout: WAIT_MS }).toHaveLength(1);

  for (const [key, { client }] of [
    ["m", store],
    ["g", operator],
  ] as const) {
    const { descriptor } = (await client.directory.lookup({ keyspace: "kv", key })).route;
    const split = { range: expectedOf(descriptor), splitKey: Buffer.from(key), atOnce: true };
    await client.ownership.splitRange({ group: descriptor.group, ...split });
  }
  const { events } = await operator.client.directory.getHistory({ keyspace: "kv" });
  expect(events.map(({ actor }) => actor)).toEqual(
    expect.arrayContaining([`node/store-0 (${pod.sub})`, `operator/${job.sub}`]),
  );
  expect(cluster.output.join("")).toMatch(/audit .*node\/store-0.*serviceaccount:shop:store/);
});
