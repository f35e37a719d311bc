// An operation id belongs to its caller on every path (decision 0067).
import { expect, test } from "vitest";
import type { RouteError, StorageNode } from "../../../../src/index.ts";
import { isSameCaller } from "../../../../src/library/request/operation.ts";
import { World } from "../../../kit/virtual/world.ts";

const ALICE = { authorization: "Bearer alice" };
const OTHERS = [{ authorization: "Bearer bad" }, { cookie: "mallory" }, {}];

function causeOf({ refusal }: RouteError) {
  return refusal.metadata["cause"];
}

/** A tier that passes on its users' ids and headers. The node answers with the count of runs. */
async function tier() {
  const { node, world } = await World.withNode();
  const ids: string[] = [];
  node.http(({ operationId }) => `result ${ids.push(operationId)}`);
  const kv = await world.cadastre.routes("kv");
  const post = (operationId: unknown, headers = {}) =>
    kv
      .request("apple", { method: "POST", operationId: operationId as string, headers })
      .then(({ body }) => body.toString(), causeOf);
  return { ids, kv, node, post, world };
}

test("a chosen id gives its result only to the same credentials", async () => {
  const { post } = await tier();
  expect(await post("order-1", ALICE)).toBe("result 1");
  for (const other of OTHERS) expect(await post("order-1", other)).toBe("credentials");
  expect(await post("order-1", ALICE)).toBe("result 1");
  expect([await post("open"), await post("open"), await post("open", ALICE)]).toEqual([
    "result 2",
    "result 2",
    "credentials",
  ]);
});

test("a generated id outlasts a renewed token, but not as an id that a user has chosen", async () => {
  const { ids, post } = await tier();
  await post(undefined, ALICE);
  const [text = ""] = ids;
  const [clientId, sequence] = text.split("/");
  for (const other of OTHERS) expect(await post(text, other)).toBe("credentials");
  const renewed = { authorization: "Bearer renewed" };
  expect(await post({ clientId, sequence: Number(sequence) }, renewed)).toBe("result 1");
});

test("over gRPC, a chosen id belongs to the credentials in the metadata", async () => {
  const { kv, node } = await tier();
  let runs = 0;
  const method = node.grpc(() => ++runs);
  const call = (headers: Record<string, string>) =>
    kv
      .grpc(
        "apple",
        ({ metadata }, done) => {
          for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
          const given = { metadata, getPath: () => "/S/M", getDeadline: () => Infinity };
          method(given as never, done as never);
          return { cancel: () => {}, on: () => {} } as never;
        },
        { operationId: "order-1" },
      )
      .catch(causeOf);
  expect(await call(ALICE)).toBe(1);
  for (const other of OTHERS) expect(await call(other as never)).toBe("credentials");
  expect(await call(ALICE)).toBe(1);
});

type Nest = (parts: {
  kv: Awaited<ReturnType<typeof tier>>["kv"];
  node: StorageNode;
  epoch: number;
  parentId: string;
  token: string;
}) => Promise<unknown>;

const NESTED_WRITES: Record<string, Nest> = {
  "routes.request": ({ kv, token }) =>
    kv
      .request("vault", { method: "POST", headers: { authorization: token } })
      .then(({ body }) => body.toString(), causeOf),
  "routes.request, under the handler's id with a suffix": ({ kv, parentId }) =>
    kv
      .request("vault", { method: "POST", operationId: `${parentId}-a` })
      .then(({ body }) => body.toString(), causeOf),
  "node.run": async ({ epoch, node, token }) => {
    const result = await node.run({ keyspace: "kv", key: "vault", epoch }, () => token);
    return result.ok ? result.value : result.error.metadata["cause"];
  },
};

test.each(Object.entries(NESTED_WRITES))(
  "the result of a nested %s belongs to the handler's caller",
  async (_, nest) => {
    const { node, world } = await World.withNode();
    const kv = await world.cadastre.routes("kv");
    const { epoch } = await world.rangeOf();
    const got: unknown[] = [];
    node.http(async ({ key, operationId: parentId }, { headers }) => {
      if (key === "vault") return headers.authorization ?? `token ${got.length}`;
      // The handler renews its own token in each run.
      got.push(await nest({ kv, node, epoch, parentId, token: `token ${got.length}` }));
      throw new Error("the node keeps no result, as after a deploy");
    });
    node.on("warning", () => {});
    for (const headers of [ALICE, ...OTHERS, ALICE])
      await kv.request("apple", { method: "POST", operationId: "order-1", headers });
    expect(got).toEqual(["token 0", ...OTHERS.map(() => "credentials"), "token 0"]);
  },
);

test("a tier's user cannot pose as a nested write, by its id or by its header", async () => {
  const { kv, node } = await tier();
  const seen: Record<string, string>[] = [];
  node.http(async ({ key }, { headers }) => {
    if (key === "vault") return `secret ${seen.push(headers as never)}`;
    return (await kv.request("vault", { method: "POST" })).body;
  });
  await kv.request("apple", { method: "POST", operationId: "order-1", headers: ALICE });
  const { "cadastre-operation": operationId, "cadastre-id-origin": origin = "" } = seen[0] ?? {};
  expect(origin).toHaveLength(22);
  for (const other of OTHERS) {
    const headers = { ...other, "cadastre-id-origin": origin } as never;
    const posing = kv.request("vault", { method: "POST", operationId, headers });
    expect(await posing.catch(causeOf)).toBe("credentials");
  }
});

test("a nested write finds the receipt that a node of the last release has stored", async () => {
  const { kv, node } = await tier();
  let nested = "";
  node.http(async ({ caller = "", key }) => {
    if (key === "vault") nested = caller;
    else await kv.request("vault", { method: "POST" });
    return "";
  });
  await kv.request("apple", { method: "POST", operationId: "order-1", headers: ALICE });
  expect(nested).toMatch(/^library:for-/);
  expect(isSameCaller("library:none", nested)).toBe(true);
  expect(isSameCaller(`library:${"a".repeat(22)}`, nested)).toBe(true);
});
