// Read masks as a caller with generated stubs meets them.
import { expect, test } from "vitest";
import { defined } from "../../../src/common/base/assert.ts";
import { ok } from "../../../src/common/base/result.ts";
import { GRPC_STATUS } from "../../../src/common/wire/errors.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { messageIn, PUBLIC_PROTOS, serviceOf } from "../../common/wire/loaded.ts";
import { record } from "../../library/client/support.ts";
import { samplesOf } from "../../common/wire/arbitraries/arbitraries.ts";
import { HEADER, sample, startHarness } from "./harness.ts";
import { rawCall } from "./raw-call.ts";

const LIST = defined(serviceOf("cadastre.v1.Directory")["ListRanges"], "there is such a method");
const PAGE = {
  header: HEADER,
  ranges: [record({ end: "m", epoch: 7, node: "n1", successor: "n2" }), record({ start: "m" })],
  nextPageToken: "next",
  staleness: undefined,
};

function requestOf(paths: readonly string[]): Buffer {
  return LIST.requestType.serialize({ keyspace: "k", readMask: { paths } });
}

async function list(paths: readonly string[]): Promise<{ status: number; bytes: Buffer }> {
  const { server } = await startHarness({ directory: { listRanges: async () => ok(PAGE) } });
  const call = rawCall(server.address, LIST.path);
  await call.send(requestOf(paths));
  call.stream.end();
  return { status: await call.end(), bytes: Buffer.from(call.messages.join(""), "hex") };
}

test("a list has the fields that were asked for, and its header and token in any case", async () => {
  const { bytes } = await list(["descriptor.owner.node_id", "descriptor.epoch"]);
  const owner = { nodeId: "n1", incarnation: "0" };
  expect(LIST.responseType.deserialize(bytes)).toMatchObject({
    header: { revision: "17" },
    nextPageToken: "next",
    ranges: [
      { descriptor: { rangeId: "", span: null, epoch: "7", owner }, successor: null },
      { descriptor: { owner: null } },
    ],
  });
});

test.each([[[]], [["*"]], [["successor", "*", "descriptor.epoch"]]])("%j is all", async (paths) => {
  expect((await list(paths)).bytes).toEqual(METHODS.directory.listRanges.encodeAnswer(PAGE));
});

test.each([
  "",
  "owner",
  "acceptedEpoch",
  "__proto__",
  "descriptor.",
  "descriptor.replicas.node_id",
])("the path %j is refused by field", async (path) => {
  expect((await list([path])).status).toBe(GRPC_STATUS.INVALID_ARGUMENT);
  const judged = METHODS.directory.listRanges.masker?.(requestOf(["successor", path]));
  expect(judged).toMatchObject({ error: { field: "read_mask.paths[1]" } });
});

test.each([
  ["directory", "listNodes", "nodes", "zone", METHODS.directory.listNodes],
  ["keyspaces", "listKeyspaces", "keyspaces", "name", METHODS.keyspaces.listKeyspaces],
] as const)("%s.%s takes a mask, too", async (service, method, field, path, row) => {
  const hasRecords = (page: unknown): boolean => (page as Record<string, []>)[field]?.length !== 0;
  const page = (await sample(samplesOf(service, method).answer.filter(hasRecords))) as never;
  const request = messageIn(PUBLIC_PROTOS, "cadastre.v1.ListNodesRequest");
  const encoder = row.masker?.(request.serialize({ readMask: { paths: [path] } }));
  if (encoder?.ok !== true) throw new Error("the mask was not taken");
  expect(encoder.value(row.encodeAnswer(page)).length).toBeLessThan(row.encodeAnswer(page).length);
});
