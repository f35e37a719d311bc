// The plain form against @grpc/proto-loader's, which is how release 0.6.0 reads and writes it.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { plainMessage } from "../../../src/common/wire/protobuf/plain.ts";
import {
  type ProtoField,
  protoMethodsOf,
  type ProtoType,
} from "../../../src/common/wire/protobuf/schema.ts";
import { messageIn, PUBLIC_PROTOS } from "./loaded.ts";

const SCALARS: Record<string, fc.Arbitrary<unknown>> = {
  TYPE_BOOL: fc.boolean(),
  TYPE_STRING: fc.string({ unit: "grapheme" }),
  TYPE_BYTES: fc.oneof(fc.uint8Array(), fc.constant(new Uint8Array(20_000).fill(7))),
  TYPE_FIXED32: fc.nat({ max: 2 ** 32 - 1 }),
  TYPE_UINT32: fc.oneof(fc.nat({ max: 2 ** 32 - 1 }), fc.constant(Infinity)),
  TYPE_INT32: fc.integer(),
  TYPE_UINT64: fc.oneof(fc.maxSafeNat(), fc.bigInt(0n, 2n ** 64n - 1n).map(String)),
  TYPE_INT64: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String),
};

function valueOf(field: ProtoField): fc.Arbitrary<unknown> {
  if (field.mapValue) return fc.dictionary(fc.constantFrom("a", "b"), valueOf(field.mapValue));
  if (field.isRepeated) return fc.array(valueOf({ ...field, isRepeated: false }), { maxLength: 2 });
  if (field.type === "TYPE_ENUM") return fc.constantFrom(...field.target().values.keys());
  return SCALARS[field.type] ?? messageOf(field.target());
}

/** Has any of its fields, but only one of each oneof. */
function messageOf({ fields, oneofs }: ProtoType): fc.Arbitrary<object> {
  const all = Object.fromEntries(fields.map((field) => [field.name, valueOf(field)]));
  return fc.record(all, { requiredKeys: [], noNullPrototype: true }).map((value) => {
    const given = oneofs.flatMap(([, numbers]) =>
      fields.filter(({ name, number }) => numbers.includes(number) && name in value).slice(1),
    );
    for (const { name } of given) delete value[name];
    return value;
  });
}

/** Buffers and other arrays of bytes are alike. */
function comparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${Buffer.from(value).toString("hex")}`;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(comparable);
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, comparable(one)]));
}

function typesOf(...services: string[]): Map<string, ProtoType> {
  const types = services
    .flatMap(protoMethodsOf)
    .flatMap((one) => [one.requestType, one.answerType]);
  return new Map(types.map((type) => [type.fullName, type]));
}

const OF_PEERS = typesOf("cadastre.peer.v1.Peer", "cadastre.transfer.v1.Transfer");
const OF_CLIENTS = typesOf("cadastre.v1.Directory", "grpc.reflection.v1.ServerReflection");
// These hold an Any, which the loader takes from its own file, where the field is type_url.
OF_CLIENTS.delete("cadastre.v1.LookupStreamResponse");
OF_CLIENTS.delete("cadastre.v1.WatchManyResponse");

test.each([...OF_PEERS, ...OF_CLIENTS])(
  "%s is read and written as by the loader",
  async (name, type) => {
    const [ours, theirs] = [plainMessage(name), messageIn(PUBLIC_PROTOS, name)];
    await fc.assert(
      fc.property(messageOf(type), (value) => {
        const bytes = theirs.serialize(value);
        const read = comparable(theirs.deserialize(bytes));
        expect(comparable(ours.deserialize(bytes))).toEqual(read);
        expect(comparable(theirs.deserialize(ours.serialize(value)))).toEqual(read);
      }),
      { numRuns: 30 },
    );
  },
);

test.each(["cadastre.transfer.v1.ExchangeRequest", "cadastre.peer.v1.ForwardRequest"])(
  "%s has the loader's bytes",
  async (name) => {
    const [ours, theirs] = [plainMessage(name), messageIn(PUBLIC_PROTOS, name)];
    const type = OF_PEERS.get(name) as ProtoType;
    await fc.assert(
      fc.property(messageOf(type), (one) => ours.serialize(one).equals(theirs.serialize(one))),
    );
  },
);

test("bytes that are no message throw, which grpc-js turns into a status", () => {
  const { deserialize } = plainMessage("cadastre.peer.v1.Hello");
  expect(() => deserialize(Buffer.of(0x12, 5, 1))).toThrow("not a cadastre.peer.v1.Hello");
});
