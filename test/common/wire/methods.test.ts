import * as fc from "fast-check";
import { expect, test } from "vitest";
import { HEARTBEAT } from "../../../src/common/wire/streams/heartbeat.ts";
import { LOOKUP_STREAM } from "../../../src/common/wire/streams/lookup-stream.ts";
import { methodRows, publicServices } from "../../../src/common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import { serviceOf } from "./loaded.ts";
import { WATCH_MANY } from "../../../src/common/wire/streams/watch-many.ts";
import { there } from "../../kit/there.ts";
import { samplesOf } from "./arbitraries/arbitraries.ts";

const LOADED = publicServices().flatMap((service) => Object.values(serviceOf(service)));

test("every method of the proto files is in the table, once, and nothing else is", () => {
  const paths = LOADED.map((method) => method.path).toSorted((a, b) => (a < b ? -1 : 1));
  const rows = [
    LOOKUP_STREAM,
    HEARTBEAT,
    WATCH_MANY,
    MUTATION_STREAM,
    ...methodRows().map(({ row }) => row),
  ].map(({ path }) => path);
  expect(rows.toSorted((a, b) => (a < b ? -1 : 1))).toEqual(paths);
});

for (const { service, method, row } of methodRows()) {
  const { request, answer } = samplesOf(service, method);

  test(`a request of ${method} arrives as it was sent`, async () => {
    await fc.assert(
      fc.property(request, (sent) => {
        expect(row.decodeRequest(row.encodeRequest(sent))).toEqual({ ok: true, value: sent });
      }),
      { numRuns: 60 },
    );
  });

  test(`an answer of ${method} arrives as it was sent`, async () => {
    await fc.assert(
      fc.property(answer, (sent) => {
        expect(row.decodeAnswer(row.encodeAnswer(sent))).toEqual({ ok: true, value: sent });
      }),
      { numRuns: 60 },
    );
  });

  test(`the protobuf library reads and writes the same messages of ${method}`, async () => {
    const { requestType, responseType } = there(LOADED.find(({ path }) => path === row.path));
    await fc.assert(
      fc.property(request, answer, (asked, answered) => {
        const plain = requestType.deserialize(row.encodeRequest(asked));
        expect(row.decodeRequest(requestType.serialize(plain))).toEqual({ ok: true, value: asked });
        const again = responseType.serialize(responseType.deserialize(row.encodeAnswer(answered)));
        expect(row.decodeAnswer(again)).toEqual({ ok: true, value: answered });
      }),
      { numRuns: 20 },
    );
  });

  test(`${method} answers any bytes with a value or a refusal, and never throws`, async () => {
    const damaged = fc.tuple(request, fc.nat(), fc.nat({ max: 255 })).map(([sent, at, byte]) => {
      const bytes = Buffer.from(row.encodeRequest(sent));
      if (bytes.length > 0) bytes[at % bytes.length] = byte;
      return bytes;
    });
    const random = fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes));
    await fc.assert(
      fc.property(fc.oneof(damaged, random), (bytes) => {
        const decoded = row.decodeRequest(bytes);
        if (!decoded.ok) expect(decoded.error).toMatchObject({ reason: "INVALID" });
        const answered = row.decodeAnswer(bytes);
        if (!answered.ok) expect(answered.error).toMatchObject({ reason: "INTERNAL" });
      }),
      { numRuns: 60 },
    );
  });
}
