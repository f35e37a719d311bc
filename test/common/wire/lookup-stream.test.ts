// The messages of the stream of look-ups: as they were sent, and what is wrong with a batch is said
// under its id.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import { LOOKUP_STREAM } from "../../../src/common/wire/streams/lookup-stream.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { SAMPLES } from "./arbitraries/arbitraries.ts";

const { request, answer } = SAMPLES.directory.lookupBatch;
const id = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const timeoutMs = fc.integer({ min: 1, max: 60_000 });

test("batches and their answers arrive as they were sent, a second time, too", async () => {
  await fc.assert(
    fc.property(id, timeoutMs, request, answer, (ownId, leftMs, batch, routes) => {
      const lookups = { id: ownId, timeoutMs: leftMs, batch: ok(batch) };
      const sent = LOOKUP_STREAM.encodeRequest(lookups);
      expect(LOOKUP_STREAM.decodeRequest(sent)).toEqual(ok(lookups));
      const answered = { id: ownId, outcome: ok(routes) };
      for (let time = 0; time < 2; time++) {
        const bytes = LOOKUP_STREAM.encodeAnswer(answered);
        expect(LOOKUP_STREAM.decodeAnswer(bytes)).toEqual(ok(answered));
      }
    }),
    { numRuns: 60 },
  );
});

test("a refusal arrives with all that a refused call has", () => {
  const details = { retryAfterMs: 70, metadata: { keyspace: "k" }, field: "keyspace" };
  const refused = { id: 7, outcome: failed(refusal("NOT_FOUND", "there is none", details)) };
  const bytes = LOOKUP_STREAM.encodeAnswer(refused);
  expect(LOOKUP_STREAM.decodeAnswer(bytes)).toEqual(ok(refused));
});

test("what is wrong with a batch is refused by field, under its id", () => {
  const batch = ok({ keyspace: "no name!", keys: [new Uint8Array(1)], read: { kind: "local" } });
  const bytes = LOOKUP_STREAM.encodeRequest({ id: 9, timeoutMs: 5_000, batch } as never);
  const error = { reason: "INVALID", field: "keyspace" };
  const refused = { id: 9, timeoutMs: 5_000, batch: { ok: false, error } };
  expect(LOOKUP_STREAM.decodeRequest(bytes)).toMatchObject({ ok: true, value: refused });
});
