// Every field of every request in the proto files, left out and given with each wrong type. The
// snapshot lists what is not rejected, so a new field fails here until somebody has judged it.
import { inspect } from "node:util";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { type MethodCore, stubs } from "../../../src/library/client/methods.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { encodeExactly } from "../../../src/common/wire/exact-request.ts";
import { byMethod, methodRows, type NamedRow } from "../../../src/common/wire/methods.ts";
import {
  type ProtoField,
  protoMethod,
  type ProtoType,
} from "../../../src/common/wire/protobuf/schema.ts";
import { there } from "../../kit/there.ts";
import { processWarnings } from "../../kit/warnings.ts";
import { samplesOf } from "./arbitraries/arbitraries.ts";

type Path = readonly string[];

const ascending = (a: string, b: string): number => (a < b ? -1 : 1);
const REJECTED = Symbol("rejected");
const WRONG: Readonly<Record<string, readonly unknown[]>> = {
  BOOL: ["no", Number.NaN, {}, []],
  UINT: ["7", 0.5, -1, 7n, true, {}],
  STRING: [7, true, {}, ["a"]],
  ENUM: ["other", 1, true, {}],
  BYTES: ["m", 7, {}, [256], new ArrayBuffer(1)],
  MESSAGE: ["ab", 7, true],
  LIST: ["ab", 7, true, { a: "b" }],
  MAP: ["ab", 7, true, ["a=b"], { a: {} }],
};

function* fieldsOf(type: ProtoType, outer: Path = []): Generator<[Path, string]> {
  for (const field of type.fields) {
    // The client library has no read masks.
    if (field.name !== "readMask") yield* partsOf(field, [...outer, field.name]);
  }
}

function* partsOf(field: ProtoField, path: Path): Generator<[Path, string], void, void> {
  const kind = field.type.replaceAll(/TYPE_|\d/g, "");
  if (/^(set|required)?labels$/i.test(field.name)) return yield [path, "MAP"];
  yield [path, field.isRepeated ? "LIST" : kind];
  if (field.isRepeated) yield* partsOf({ ...field, isRepeated: false }, [...path, "0"]);
  // `read` has other fields than its message, and exact-request.test.ts covers them.
  else if (kind === "MESSAGE" && field.name !== "read") yield* fieldsOf(field.target(), path);
}

function valueAt(value: unknown, path: Path): unknown {
  return path.reduce((outer, name) => (Object(outer) as Record<string, unknown>)[name], value);
}

function replaced(outer: unknown, [name, ...rest]: Path, value: unknown): unknown {
  if (name === undefined) return value;
  const inner = replaced(valueAt(outer, [name]), rest, value);
  return Object.assign(name === "0" ? [] : {}, outer, { [name]: inner });
}

/** Stubs that resolve with the request that they would give to a channel. */
const ECHO = byMethod<never>(() => async (request: unknown) => ({ ok: false, request }));
const STUBS = stubs({
  call: async (spec) => ({ header: {}, ...(await spec.send(ECHO, { timeoutMs: 1 })) }) as never,
  withRequestId: ({ group, id: given }, options, run) => {
    const made = { clientId: "new", sequence: 1, seenRevision: 0 as never, acknowledgedBelow: 0 };
    return run(given ?? made, options, group);
  },
  requireVersion: async () => {},
  groupOfKeyspace: async () => 1 as never,
  shardMap: { groupOf: () => {}, noteRead: () => {} } as never,
  grantBatches: { send: (request, options, sendAlone) => sendAlone(request, options) },
  window: { run: ({ options, start }) => start(options) },
} satisfies MethodCore);

/** The value that the server reads from a field. A method without a stub is called on a channel. */
async function arriving(named: NamedRow, input: unknown, path: Path): Promise<unknown> {
  const stub = valueAt(STUBS, [named.service, named.method]) as
    | ((input: unknown) => unknown)
    | undefined;
  try {
    const bytes = encodeExactly(named.row, stub ? valueAt(await stub(input), ["request"]) : input);
    const decoded = bytes.ok ? named.row.decodeRequest(bytes.value) : bytes;
    return decoded.ok ? valueAt(decoded.value, path) : REJECTED;
  } catch (error) {
    if (error instanceof CoordinationError && error.reason === "INVALID") return REJECTED;
    throw new Error(`${named.method} throws for ${path.join(".")}`, { cause: error });
  }
}

/** Each field, and what arrives for a value in the first sample request that goes with it. */
const FIELDS_BY_METHOD = methodRows().map(async (named) => {
  const [, service = "", method = ""] = named.row.path.split("/");
  const { request } = samplesOf(named.service, named.method);
  const samples = await fc.sample(request, { seed: 1, numRuns: 60 });
  return [...fieldsOf(protoMethod(service, method).requestType)].map(([path, kind]) => {
    const having = (part: Path) => samples.filter((one) => valueAt(one, part) !== undefined);
    const fitting = [
      ...having(path).slice(0, 3),
      ...having(path.slice(0, path.at(-1) === "0" ? -2 : -1)),
    ];
    const send = async (value: unknown): Promise<unknown> => {
      expect(fitting.length, `samples of ${method} ${path.join(".")}`).toBeGreaterThan(0);
      for (const sample of fitting.slice(0, kind === "BOOL" ? 20 : 4)) {
        const arrived = await arriving(named, replaced(sample, path, value), path);
        if (arrived !== REJECTED) return arrived;
      }
      return REJECTED;
    };
    return { name: [named.method, ...path].join("."), kind, send };
  });
});
const FIELDS = (await Promise.all(FIELDS_BY_METHOD)).flat();

test("an omitted boolean is false, unless true is cautious or relied on", async () => {
  const omittedIsTrue: string[] = [];
  for (const { name, send } of FIELDS.filter(({ kind }) => kind === "BOOL")) {
    if (await send(undefined)) omittedIsTrue.push(name);
    for (const no of [false, null, 0, "false", "0", ""])
      expect([name, no, (await send(no)) ?? false]).toEqual([name, no, false]);
    for (const yes of [true, 1, "true", "1"])
      expect([name, yes, await send(yes)]).toEqual([name, yes, true]);
  }
  expect(omittedIsTrue.toSorted(ascending)).toEqual([
    "changeMembers.dryRun",
    "grant.onlyUnowned",
    "grantEach.onlyUnowned",
    "reportEpochs.isLast",
    "reportReadiness.unready.0.isSlow",
  ]);
});

test("every other omitted or mistyped value is rejected, or has a recorded meaning", async () => {
  const warnings = processWarnings();
  const shown = (value: unknown): string => inspect(value, { breakLength: Infinity });
  const lines: string[] = [];
  for (const { kind, name, send } of FIELDS) {
    const meanings: string[] = [];
    for (const value of [undefined, ...there(WRONG[kind])]) {
      const arrived = await send(value);
      // The server's handler rejects and counts a load report with such an amount.
      if (arrived === REJECTED || arrived === 2 ** 64) continue;
      const isDefault = value === undefined && arrived !== true;
      meanings.push(isDefault ? "optional" : `${shown(value)} is ${shown(arrived)}`);
    }
    if (meanings.length > 0) lines.push(`${name}: ${meanings.join(", ")}\n`);
  }
  expect(warnings.filter((one) => !one.includes("label"))).toEqual([
    expect.stringContaining("read has no known kind"),
  ]);
  await expect(lines.toSorted(ascending).join("")).toMatchFileSnapshot("accepted-fields.txt");
});

test.each([
  ["register.labels", new Map([["a", "b"]]), { a: "b" }],
  ["canStop.nodeIds", new Set(["ab"]), ["ab"]],
  ["splitRange.splitKey", [1, 255], Uint8Array.of(1, 255)],
  ["grant.nowWhy", false, undefined],
  ["listRanges.nodeId", null, undefined],
])("%s takes %o, whose meaning is clear", async (field, value, meant) => {
  expect(await there(FIELDS.find(({ name }) => name === field)).send(value)).toEqual(meant);
});

test("the error of a call or a watch names the field, its value and its type", async () => {
  const cluster = createTestCluster();
  onTestFinished(() => cluster.close());
  const { client } = cluster.connect();
  const rows = [{ startKey: Uint8Array.of() }, { startKey: "m" }] as never;
  await expect(
    client.keyspaces.stageImport({ keyspace: "k", importId: "i", part: 1, rows }),
  ).rejects.toThrow('rows[1].start_key is "m", must be a Uint8Array');
  await expect(client.directory.lookupBatch({ keyspace: "k" } as never)).rejects.toThrow(
    "keys is missing, must be a list",
  );
  await expect(
    client
      .watch({ nodeId: 7 as never })
      [Symbol.asyncIterator]()
      .next(),
  ).rejects.toThrow("node_id is 7, must be a string");
});

test.each([{ hashKey: "no" }, { key: 7 }, { keyspace: 7 }])(
  "a lookup with %j joins no batch",
  async (wrong) => {
    const channel = grpcChannel("127.0.0.1:1", { gathersLookups: true });
    channel.close();
    const request = { keyspace: "k", key: Uint8Array.of(), read: { kind: "local" }, ...wrong };
    const result = await channel.services.directory.lookup(request as never, { timeoutMs: 1_000 });
    expect(result).toMatchObject({ error: { reason: "INVALID" } });
  },
);
