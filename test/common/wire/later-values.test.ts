// Enum values, words and reasons that a later release has added: an answer keeps them as "unknown",
// and a request is rejected.
import { Metadata, status } from "@grpc/grpc-js";
import { describe, expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import type { ListKeyspacesAnswer, Refusal } from "../../../src/common/wire/api.ts";
import { reasonRow } from "../../../src/common/wire/errors.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import {
  DETAILS_KEY,
  fromGrpcError,
  refusalToDetailBytes,
} from "../../../src/common/wire/status-details.ts";
import { problemsOf } from "../../../src/directory/health/problems.ts";
import { httpToSignal, refusalToHttp } from "../../../src/library/client/http-signals.ts";
import { there } from "../../kit/there.ts";
import { routerOver, VirtualClients } from "../../kit/virtual/clients.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { messageIn, PUBLIC_PROTOS } from "./loaded.ts";

const LATER = 99;
const header = { clusterId: "c", serverId: 1, revision: "1", term: "1" };
const { createKeyspace, listKeyspaces } = METHODS.keyspaces;
const KEYSPACE = { name: "kv", kind: "HASH", hashFunction: "XXH64", state: "READY" };

function bytesOf(message: string, value: object): Buffer {
  return messageIn(PUBLIC_PROTOS, `cadastre.v1.${message}`).serialize(value);
}

test.each(["kind", "hashFunction", "leaseMode", "dataKind", "state", "placement", "balanceBy"])(
  "a list keeps a keyspace whose %s is of a later release, also when it is passed on",
  (field) => {
    const keyspaces = [{ ...KEYSPACE, [field]: LATER }, KEYSPACE];
    const read = listKeyspaces.decodeAnswer(
      bytesOf("ListKeyspacesResponse", { header, keyspaces }),
    );
    expect(read).toMatchObject({
      value: { keyspaces: [{ [field]: "unknown" }, { kind: "hash" }] },
    });
    const passed = listKeyspaces.encodeAnswer(there(read.ok ? read.value : undefined));
    expect(listKeyspaces.decodeAnswer(passed)).toEqual(read);
  },
);

test("a word of a later release is unknown, and no success", () => {
  const outcomes = [{ rangeId: "1.1.0", refused: "PAUSED" }, { rangeId: "1.2.0" }];
  const read = METHODS.ownership.accept.decodeAnswer(
    bytesOf("AcceptResponse", { header, outcomes }),
  );
  expect(read).toMatchObject({
    value: { outcomes: [{ refused: "unknown" }, { refused: undefined }] },
  });
  const copies = bytesOf("ReportCopiesResponse", { header, refused: ["PAUSED", ""] });
  expect(METHODS.moves.reportCopies.decodeAnswer(copies)).toMatchObject({
    value: { refused: ["unknown", undefined] },
  });
});

test("an answer still needs a value, and a request a known one", () => {
  const keyspaces = [{ ...KEYSPACE, kind: 0 }];
  const answer = listKeyspaces.decodeAnswer(
    bytesOf("ListKeyspacesResponse", { header, keyspaces }),
  );
  expect(answer).toMatchObject({ error: { reason: "INTERNAL" } });
  const requestId = { clientId: "c", sequence: "1" };
  const request = bytesOf("CreateKeyspaceRequest", { requestId, name: "kv", kind: LATER });
  expect(createKeyspace.decodeRequest(request)).toMatchObject({
    error: { reason: "INVALID", field: "kind" },
  });
});

describe.each([
  [
    "gRPC",
    (sent: Refusal, mutates: boolean): Refusal => {
      const details = refusalToDetailBytes(sent);
      details.write("PAUSED", details.indexOf("DENIED"));
      const metadata = new Metadata();
      metadata.set(DETAILS_KEY, details);
      // Without details, this status would mean that nothing was applied.
      const error = { code: status.PERMISSION_DENIED, metadata };
      return fromGrpcError(error, { address: "a:1", mutates, wasSent: true });
    },
  ],
  [
    "HTTP",
    (sent: Refusal, mutates: boolean): Refusal => {
      const body = refusalToHttp(sent).body.replace("DENIED", "PAUSED");
      return httpToSignal({ address: "a:1", mutates, body }).refusal;
    },
  ],
])("over %s, a reason of a later release", (_, received) => {
  test("is final, keeps its name and message, and has an unknown outcome", () => {
    const read = received(refusal("DENIED", "resume it first"), true);
    expect(read).toMatchObject({ reason: "INTERNAL", metadata: { unknownReason: "PAUSED" } });
    expect(read.message).toMatch(/^PAUSED, .*: resume it first$/);
    expect(reasonRow(read.reason)).toMatchObject({ outcome: "unknown", retry: "never" });
  });

  test("is retried if it names a delay, and a write only under its id", () => {
    const sent = refusal("DENIED", "wait", { retryAfterMs: 300 });
    expect(received(sent, true)).toMatchObject({ reason: "UNCERTAIN", retryAfterMs: 300 });
    expect(received(sent, false)).toMatchObject({ reason: "TRANSIENT", retryAfterMs: 300 });
  });
});

test("the error body of another program is still no answer of a node", () => {
  const body = JSON.stringify({ error: { reason: "RATE_LIMITED" } });
  expect(httpToSignal({ address: "a:1", mutates: true, body }).isAnswered).toBe(false);
});

test("a server lists another's problem of a kind that it does not know", () => {
  const problems = problemsOf([{ kind: "novel" as never, subject: "kv", cause: "a cause" }]);
  expect(problems).toMatchObject([{ kind: "novel", severity: "warning", cause: "a cause" }]);
});

/** A cluster whose lists give the keyspace `later` these values. */
async function withLater(values: object) {
  const placed = new VirtualNodes({ count: 1 });
  await placed.create({ partitions: 1 });
  await placed.create({ partitions: 1 }, "later");
  placed.clients.tamper = ({ method }, answer) => {
    if (method !== "listKeyspaces" || !answer.ok) return answer;
    const list = answer.value as ListKeyspacesAnswer;
    const keyspaces = list.keyspaces.map((one) =>
      one.name === "later" ? { ...one, ...values } : one,
    );
    return ok({ ...list, keyspaces });
  };
  return placed;
}

const UNUSABLE = /keyspace later is of a kind that only a later release knows; upgrade/;

test.each(["kind", "hashFunction", "leaseMode", "dataKind"])(
  "a keyspace with an unknown %s is refused by name, and the others work",
  async (field) => {
    const placed = await withLater({ [field]: "unknown" });
    const error = await placed.error(placed.client.routes({ keyspace: "later" }));
    expect(error.message).toMatch(UNUSABLE);
    await placed.run(placed.client.routes({ keyspace: "kv" }));
    for (const line of ["keyspace show later", "route x --keyspace later", "route x"])
      expect((await placed.cli(line)).stderr).toMatch(UNUSABLE);
    const listed = await placed.cli("keyspace list");
    expect(listed.exitCode).toBe(0);
    expect(listed.stdout).toMatch(/^kv /m);
    expect(listed.stderr).toMatch(UNUSABLE);
  },
);

test("a keyspace with an unknown placement is used and shown, and keeps it", async () => {
  const placed = await withLater({ placement: "unknown", balanceBy: "unknown" });
  await placed.run(placed.client.routes({ keyspace: "later" }));
  expect((await placed.cli("keyspace list")).stdout).toMatch(/^later .* unknown$/m);
  const updated = await placed.cli("keyspace update later --reassign-after 1s");
  expect(updated.stderr).toContain("only a later release knows the keyspace's placement");
});

test("a router lists a keyspace of an unknown kind, and leaves its keys to the servers", async () => {
  const placed = await withLater({ hashFunction: "unknown" });
  const clients = new VirtualClients(placed.cluster);
  clients.tamper = placed.clients.tamper;
  const router = routerOver(clients.client("router"), placed.cluster.clock);
  void router.shards.run();
  await placed.pass(1_000);
  const { directory, keyspaces } = router.connect();
  expect(await placed.run(keyspaces.listKeyspaces({}))).toMatchObject({
    keyspaces: [{ hashFunction: "xxh64" }, { hashFunction: "unknown" }],
  });
  const read = { kind: "local" } as const;
  const asked = clients.answeredOf("lookup").length;
  for (const keyspace of ["kv", "later"])
    await placed.run(directory.lookup({ keyspace, key: "x", read }));
  const relayed = clients.answeredOf("lookup").slice(asked);
  expect(relayed).toMatchObject([{ request: { keyspace: "later" } }]);
});
