import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Epoch, GroupId, Revision } from "../../../src/common/base/brands.ts";
import { prefixEnd } from "../../../src/common/base/bytes.ts";
import type { Refusal } from "../../../src/common/wire/api.ts";
import { ITEMS_MAX } from "../../../src/common/wire/limits.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import { Flaw, toSnakeCase } from "../../../src/common/wire/protobuf/codec.ts";
import { inferred, serializer } from "../../../src/common/wire/protobuf/messages.ts";
import { string, uint32, uint64 } from "../../../src/common/wire/protobuf/scalars.ts";
import { ProtoType } from "../../../src/common/wire/protobuf/schema.ts";
import { messageIn, PUBLIC_PROTOS } from "./loaded.ts";
import { SAMPLES } from "./arbitraries/arbitraries.ts";
import { SENT_AGAIN } from "../../kit/sent-again.ts";

const OWNER = new ProtoType("cadastre.v1.Owner");
const ours = serializer(OWNER, inferred({ nodeId: string, incarnation: uint64() }));
const loaders = messageIn(PUBLIC_PROTOS, OWNER.fullName);

const NOT_COUNTS = [-1, -0.5, 0.5, 2 ** 53, 2 ** 64, NaN, Infinity, -Infinity];

test.each(NOT_COUNTS)(
  "%d is never rounded into a 64-bit field, but refused by its receiver",
  (bad) => {
    const sent = METHODS.ownership.renew.encodeRequest({
      owner: { nodeId: "a", incarnation: 1 as never },
      group: 1 as GroupId,
      asOf: bad as Revision,
      except: [],
      ...SENT_AGAIN,
    });
    expect(fieldOf(METHODS.ownership.renew.decodeRequest(sent))).toBe("as_of");
  },
);

test.each([...NOT_COUNTS, 2 ** 32, 2 ** 32 - 1])(
  "%d is never rounded into a 32-bit field, but refused by its receiver",
  (bad) => {
    const { openSession: row } = METHODS.ownership;
    const owner = { nodeId: "a", incarnation: 1 as never };
    const sent = row.encodeRequest({ owner, group: bad as GroupId });
    expect(fieldOf(row.decodeRequest(sent))).toBe("group");
  },
);

test("every safe integer passes a 64-bit field exactly, and no other number does", async () => {
  await fc.assert(
    fc.property(fc.maxSafeNat(), (value) => {
      const bytes = ours.encode({ nodeId: "", incarnation: value });
      expect(bytes).toEqual(loaders.serialize({ nodeId: "", incarnation: String(value) }));
      expect(ours.decode(bytes)).toEqual({ nodeId: "", incarnation: value });
    }),
  );
  await fc.assert(
    fc.property(fc.bigInt({ min: 2n ** 53n, max: 2n ** 64n - 1n }), (value) => {
      const flaw = ours.decode(loaders.serialize({ incarnation: String(value) }));
      expect(flaw).toBeInstanceOf(Flaw);
      expect(flaw instanceof Flaw ? flaw.problem : "").toContain(String(value));
    }),
  );
});

test("text of any length and script is written as the protobuf library writes it", async () => {
  const texts = fc.oneof(fc.string({ maxLength: 300 }), fc.string({ unit: "grapheme" }));
  await fc.assert(
    fc.property(texts, fc.constantFrom(1, 1, 200, 9_000), (text, times) => {
      const value = { nodeId: text.repeat(times), incarnation: 1 };
      const bytes = ours.encode(value);
      expect(bytes.equals(loaders.serialize(value))).toBe(true);
      expect(ours.decode(bytes)).toEqual(value);
    }),
  );
});

test("fields of a later release are skipped, whatever their wire type", () => {
  const unknown = [0x48, 0xff, 0x01, 0x51, ...Buffer.alloc(8), 0x5a, 1, 7, 0x65, 0, 0, 0, 0];
  const bytes = Uint8Array.of(...unknown, 0x10, 5);
  expect(ours.decode(bytes)).toEqual({ nodeId: "", incarnation: 5 });
  expect(ours.decode(bytes.subarray(0, 8))).toBeInstanceOf(Flaw);
});

test("items beyond a list's limit are counted and not decoded", () => {
  const allowed = Buffer.alloc(2 * ITEMS_MAX, Uint8Array.of(0x0a, 0));
  const malformed = Uint8Array.of(0x0a, 1, 0xff);
  const decoded = MUTATION_STREAM.decodeRequest(Buffer.concat([allowed, malformed]));
  expect(decoded.ok ? "" : decoded.error.message).toContain(`has ${ITEMS_MAX + 1} items`);
});

test("a list of numbers is read packed or not", () => {
  const { changeMembers: row } = METHODS.cluster;
  const decoded = row.decodeRequest(Uint8Array.of(0x10, 4, 0x12, 2, 5, 6));
  expect(decoded).toMatchObject({ value: { addServerIds: [4, 5, 6] } });
});

test.each([
  ["lacks a field", inferred({ nodeId: string }), "Owner.incarnation has a codec"],
  ["has another type", inferred({ nodeId: string, incarnation: uint32() }), "TYPE_UINT32"],
  [
    "has a field too many",
    inferred({ nodeId: string, incarnation: uint64(), zone: string }),
    "has a field zone",
  ],
])("a codec that %s fails when it is bound to its message", (_, codec, why) => {
  expect(() => serializer(OWNER, codec as never).decode(Buffer.of())).toThrow(why);
});

test("two epochs next to each other below 2^53 stay distinct and ordered", () => {
  const largest = Number.MAX_SAFE_INTEGER as Epoch;
  const ranges = [largest - 1, largest].map((epoch) => ({
    rangeId: "r",
    epoch: epoch as Epoch,
    descriptorRevision: undefined,
  }));
  const owner = { nodeId: "a", incarnation: 1 as never };
  const row = METHODS.ownership.accept;
  const decoded = row.decodeRequest(row.encodeRequest({ owner, group: 1 as GroupId, ranges }));
  expect(decoded).toMatchObject({ ok: true, value: { ranges } });
});

test("a key that was received is a copy: changing it does not change the frame, or another key", () => {
  const row = METHODS.directory.lookup;
  const key = new Uint8Array([1, 2, 255]);
  const frame = row.encodeRequest({ keyspace: "k", key, read: { kind: "local" } });
  const before = Buffer.from(frame);
  const decoded = row.decodeRequest(frame);
  if (!decoded.ok) throw new Error(decoded.error.message);
  expect(decoded.value.key.constructor).toBe(Uint8Array);
  expect(prefixEnd(decoded.value.key)).toEqual(new Uint8Array([1, 3]));
  decoded.value.key.fill(9);
  expect(frame.equals(before)).toBe(true);
});

test("an answer that cannot be held exactly is an error of the server, with the field's path", async () => {
  const [sample] = await fc.sample(SAMPLES.ownership.grant.answer, { numRuns: 1, seed: 7 });
  if (sample === undefined) throw new Error("no sample");
  const row = METHODS.ownership.grant;
  const bytes = row.encodeAnswer({
    ...sample,
    header: { ...sample.header, revision: (2 ** 53) as Revision },
  });
  expect(row.decodeAnswer(bytes)).toMatchObject({
    ok: false,
    error: { reason: "INTERNAL", field: undefined, metadata: { field: "header.revision" } },
  });
});

test("a route index that names no route is refused by the client", async () => {
  const [sample] = await fc.sample(SAMPLES.directory.lookupBatch.answer, { numRuns: 1, seed: 7 });
  if (sample === undefined) throw new Error("no sample");
  const row = METHODS.directory.lookupBatch;
  const routeOfKey = [0, sample.routes.length];
  expect(row.decodeAnswer(row.encodeAnswer({ ...sample, routeOfKey }))).toMatchObject({
    ok: false,
    error: { metadata: { field: "route_of_key[1]" } },
  });
});

test("field paths are in the proto's names", () => {
  expect(toSnakeCase("expectedDescriptorRevision")).toBe("expected_descriptor_revision");
  const flaw = new Flaw("is empty").within("range_id").within("[3]").within("items");
  expect(flaw.field).toBe("items[3].range_id");
});

function fieldOf(
  decoded: { readonly ok: true } | { readonly ok: false; readonly error: Refusal },
): string | undefined {
  return decoded.ok ? "nothing was refused" : decoded.error.field;
}
