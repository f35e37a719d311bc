// Our decoders against protobufjs, on generated messages of every type. Protobuf allows many
// encodings of one message, and each must be read as the same value. protobufjs does not merge a
// message field that occurs twice, so it supplies the schema, the values and the bytes of each
// field, and this file arranges those fields in the ways that the encoding guide allows.
import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import { BELL, HEARTBEAT } from "../../../src/common/wire/streams/heartbeat.ts";
import { LOOKUP_STREAM } from "../../../src/common/wire/streams/lookup-stream.ts";
import { methodRows, METHODS } from "../../../src/common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import {
  FORWARDED_ANSWERS,
  FORWARDED_COMMANDS,
} from "../../../src/directory/net/wire/forward-many.ts";
import { BATCH_FRAME } from "../../../src/directory/net/wire/peer.ts";
import { Flaw } from "../../../src/common/wire/protobuf/codec.ts";
import type { Serializer } from "../../../src/common/wire/protobuf/messages.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import type { MethodRow } from "../../../src/common/wire/rpc.ts";
import { HEALTH } from "../../../src/common/wire/standard/health.ts";
import { WATCH_MANY } from "../../../src/common/wire/streams/watch-many.ts";
import { there } from "../../kit/there.ts";
import { samplesOf } from "./arbitraries/arbitraries.ts";
import { envelopeOf, MESSAGES } from "./arbitraries/peer-arbitraries.ts";
import { PROTO_FILES, PROTO_FOLDER } from "./loaded.ts";

type Plain = Readonly<Record<string, unknown>>;
/** Returns a whole number below `bound`. */
type Draw = (bound: number) => number;
type Samples = fc.Arbitrary<unknown>;

const ROOT = new protobuf.Root();
for (const file of PROTO_FILES) protobuf.parse(readFileSync(PROTO_FOLDER + file, "utf8"), ROOT);
ROOT.resolveAll();

function framed(fieldNumber: number, parts: readonly Uint8Array[]): Uint8Array {
  const writer = protobuf.Writer.create().uint32(fieldNumber * 8 + 2);
  return writer.bytes(Buffer.concat(parts)).finish();
}

/** Cuts a list into one to three pieces, some of which may be empty. */
function cut<T>(items: readonly T[], draw: Draw): T[][] {
  const rest = [...items];
  return [...Array.from({ length: draw(3) }, () => rest.splice(0, draw(rest.length + 1))), rest];
}

/** Returns a value of the field's type, for a later occurrence to replace. */
function decoy({ type, resolvedType }: protobuf.Field): unknown {
  if (!(resolvedType instanceof protobuf.Type)) return /string|bytes/.test(type) ? "gone" : 1;
  const single = resolvedType.fieldsArray.filter(({ repeated, map }) => !repeated && !map);
  return Object.fromEntries(single.map((field) => [field.name, decoy(field)]));
}

function written({ parent, name }: protobuf.Field, value: unknown): Uint8Array {
  return (parent as protobuf.Type).encode({ [name]: value }).finish();
}

/** Returns occurrences of one field that add up to `value` in this order. */
function occurrences(field: protobuf.Field, value: unknown, draw: Draw): Uint8Array[] {
  const { id, resolvedType: inner } = field;
  if (field.map) {
    return Object.entries(value as Plain).flatMap(([key, one]) =>
      [decoy(field), one].slice(draw(2)).map((entry) => written(field, { [key]: entry })),
    );
  }
  if (inner instanceof protobuf.Type) {
    const parts = field.repeated
      ? (value as Plain[]).map((item) => scattered(inner, item, draw))
      : cut(scattered(inner, value as Plain, draw), draw);
    return parts.map((part) => framed(id, part));
  }
  if (!field.repeated)
    return [decoy(field), value].slice(draw(2)).map((one) => written(field, one));
  if (/string|bytes/.test(field.type))
    return (value as unknown[]).map((one) => written(field, [one]));
  return cut(value as number[], draw).flatMap((piece) => {
    if (draw(2) === 0) return piece.length === 0 ? framed(id, []) : written(field, piece);
    return piece.map((one) =>
      protobuf.Writer.create()
        .uint32(id * 8)
        .uint64(one)
        .finish(),
    );
  });
}

/** Returns the message's fields interleaved, with an unknown field and replaced oneof members. */
function scattered(type: protobuf.Type, message: Plain, draw: Draw): Uint8Array[] {
  const queues = type.fieldsArray
    .filter(({ name }) => Object.hasOwn(message, name))
    .map((field) => {
      const others = field.partOf?.fieldsArray.filter((one) => one !== field) ?? [];
      const replaced =
        others.length > 0 ? [field, there(others[draw(others.length)])].slice(draw(3)) : [];
      const before = replaced.map((one) => written(one, decoy(one)));
      return [...before, ...occurrences(field, message[field.name], draw)];
    });
  const result: Uint8Array[] = [];
  queues.push([framed(999, [])]);
  while (queues.length > 0) {
    const at = draw(queues.length);
    const next = queues[at]?.shift();
    if (next === undefined) queues.splice(at, 1);
    else result.push(next);
  }
  return result;
}

function testType<T>(name: string, type: protobuf.Type, ours: Serializer<T>, of: Samples): void {
  test(`every encoding of ${name} is read alike`, async () => {
    const draws = fc.noBias(fc.iterator(fc.nat(), { minLength: Infinity }));
    const check = fc.property(of, draws, (value, numbers) => {
      const bytes = ours.encode(value as T);
      const wanted = ours.decode(bytes);
      expect(wanted).not.toBeInstanceOf(Flaw);
      const theirs = type.decode(bytes);
      expect(ours.decode(type.encode(theirs).finish())).toEqual(wanted);
      const parts = scattered(type, theirs as never, (bound) => numbers.next().value % bound);
      expect(ours.decode(Buffer.concat(parts))).toEqual(wanted);
    });
    await fc.assert(check, { numRuns: 30, endOnFailure: true });
  });
}

function testMethod<Q, A>(row: MethodRow<Q, A>, request: Samples, answer: Samples): void {
  const method = ROOT.lookup(row.path.replaceAll("/", ".")) as protobuf.Method;
  for (const [side, type, encode, read, samples] of [
    ["request", method.resolvedRequestType, row.encodeRequest, row.decodeRequest, request],
    ["answer", method.resolvedResponseType, row.encodeAnswer, row.decodeAnswer, answer],
  ] as const) {
    const decode = (bytes: Uint8Array): unknown => {
      const result = read(bytes);
      return result.ok ? result.value : new Flaw(result.error.message);
    };
    const ours = { encode, decode } as Serializer<unknown>;
    testType(`the ${side} of ${row.path}`, there(type ?? undefined), ours, samples);
  }
}

for (const { service, method, row } of methodRows()) {
  const { request, answer } = samplesOf(service, method);
  testMethod(row, request, answer);
}

const { array, constant, constantFrom, oneof, record } = fc;
const [id, payload] = [fc.integer({ min: 1, max: 9_000 }), fc.uint8Array()];
const error = fc.string().map((text) => refusal("TRANSIENT", text, { retryAfterMs: 5 }));
const outcomeOf = (value: Samples): Samples =>
  record({ id, outcome: oneof(value.map(ok), error.map(failed)) });

const batch = samplesOf("directory", "lookupBatch");
const lookups = record({ id, timeoutMs: id, batch: batch.request.map(ok) });
testMethod(LOOKUP_STREAM, lookups, outcomeOf(batch.answer));

const watch = samplesOf("directory", "watch");
const kind = constantFrom("start", "taken", "cancel");
const step = record({ id, kind, frames: id, request: watch.request.map(ok) });
testMethod(WATCH_MANY, step, outcomeOf(watch.answer));

const call = record({ id, method: fc.string(), timeoutMs: id, request: payload });
const outcomes = array(oneof(record({ id, response: payload }), record({ id, error })));
testMethod(MUTATION_STREAM, record({ calls: array(call, { minLength: 1 }) }), record({ outcomes }));

const [node, tickets] = [samplesOf("ownership", "register").request, array(payload)];
const state = constantFrom("running", "leaving", "stopped");
const span = record({ startKey: payload });
const deadline = { lease: fc.string(), untilMs: id, order: constantFrom("take", "release") };
const epochs = { epoch: id, mustHoldEpoch: id, epochFloor: id };
const short = { maxLength: 3 };
const sent = { ticket: payload, stamp: id, maxBytesPerSecond: id, address: fc.string() };
const moving = { id: constant("1/1/1.2.3"), copy: record({ ...sent, nodeId: constant("b") }) };
const ranges = array(record({ span, ticket: payload, ...deadline, ...epochs, ...moving }), short);
const placed = { keyspace: constant("k"), span, epochFloor: id };
const drops = array(record({ ...placed, ticket: payload, stamp: id }), short);
const counts = { copiedBytes: fc.nat(2), totalBytes: id, backlogBytes: fc.nat(2) };
const used = record({
  id: fc.string(),
  requests: id,
  networkBytes: id,
  storedBytes: id,
  middleKey: payload,
});
const levels = { maxRequestsPerSecond: id, freeBytes: fc.nat(2), storedBytes: id };
const spans = array(record({ ...placed, epoch: id, isCopy: fc.boolean() }), short);
const ofStore = {
  copies: array(record({ ticket: payload, ...counts, error: fc.string() }), short),
  activity: record({ elapsedMs: id, ranges: array(used, short), ...levels }),
  unready: array(record({ id: fc.string(), epoch: id, why: fc.string() }), short),
  stored: record({ lineage: constant("a".repeat(32)), clusterId: constant("c"), spans }),
};
const updates = array(record({ keyspace: constant("k"), span, ranges, hashFunction: fc.string() }));
const leases = fc.dictionary(constantFrom("1.1.1", "2.1.9"), id, { maxKeys: 2 });
testMethod(
  HEARTBEAT,
  record({ node, state, token: payload, clockMs: id, done: tickets, refused: tickets, ...ofStore }),
  record({ token: payload, nextMs: id, updates, leases, drops }).map((one) =>
    Object.assign({}, BELL, one),
  ),
);

const status = constantFrom("serving", "notServing");
testMethod(HEALTH.check, record({ service: fc.string() }), status);
testMethod(HEALTH.list, constant({}), fc.map(constantFrom("", "a", "b"), status, { maxKeys: 3 }));

const envelope = record({ value: envelopeOf(oneof(...Object.values(MESSAGES))) });
const frame = record({ batch: record({ envelopes: array(envelope), servers: payload }) });
testType("a Raft batch", ROOT.lookupType("PeerFrame"), BATCH_FRAME, frame);

const command = record({ id, group: id, command: payload, timeoutMs: id, mayRelay: fc.boolean() });
const ids = { protocolVersion: id, clusterId: fc.string(), fromServer: id, toServer: id };
const probes = array(record({ call: command, method: fc.string() }));
const commands = record({ ...ids, commands: array(command), cancelledIds: array(id), probes });
testType("forwarded commands", ROOT.lookupType("ForwardedCommands"), FORWARDED_COMMANDS, commands);

const applied = record({ kind: constant("applied"), index: id, result: payload });
const answers = record({ answers: array(record({ id, answer: applied })) });
testType("forwarded answers", ROOT.lookupType("ForwardedAnswers"), FORWARDED_ANSWERS, answers);

const KEYSPACE = framed(1, [Buffer.from("kv")]);

test("the parts of a message cannot share a field's bytes", () => {
  const parts = [[], [0x08], [0x01]].map((part) => framed(3, [Uint8Array.from(part)]));
  const { decodeRequest } = METHODS.directory.lookup;
  expect(decodeRequest(Buffer.concat([KEYSPACE, framed(3, [Uint8Array.of(8, 1)])])).ok).toBe(true);
  expect(decodeRequest(Buffer.concat([KEYSPACE, ...parts])).ok).toBe(false);
});

test("a megabyte of parts is merged", () => {
  const parts = Buffer.alloc(2 ** 20, framed(3, [Uint8Array.of(8, 1)]));
  expect(METHODS.directory.lookup.decodeRequest(Buffer.concat([KEYSPACE, parts])).ok).toBe(true);
});
