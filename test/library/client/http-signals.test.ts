import * as fc from "fast-check";
import { expect, test } from "vitest";
import { httpToSignal, refusalToHttp } from "../../../src/library/client/http-signals.ts";
import type { Refusal } from "../../../src/common/wire/api.ts";
import { REASON_NAMES, reasonRow } from "../../../src/common/wire/errors.ts";
import { descriptor } from "../../common/wire/arbitraries/arbitraries.ts";
import { record, refusal } from "./support.ts";

const ADDRESS = "10.0.0.1:7600";

function read(body: string | undefined, mutates = true): ReturnType<typeof httpToSignal> {
  return httpToSignal({ address: ADDRESS, mutates, body });
}

const refusals: fc.Arbitrary<Refusal> = fc.record({
  reason: fc.constantFrom(...REASON_NAMES),
  message: fc.string(),
  metadata: fc.dictionary(fc.stringMatching(/^[a-z]{1,9}$/), fc.string(), {
    noNullPrototype: true,
  }),
  field: fc.option(fc.string(), { nil: undefined }),
  retryAfterMs: fc.option(fc.nat({ max: 3_600_000 }), { nil: undefined }),
  descriptors: fc.array(descriptor, { maxLength: 3 }),
});

test("a refusal passes through HTTP unchanged, under the status of the one table", async () => {
  await fc.assert(
    fc.property(refusals, (sent) => {
      const { status, body } = refusalToHttp(sent);
      expect(status).toBe(reasonRow(sent.reason).http);
      expect(read(body)).toEqual({ refusal: sent, isAnswered: true });
    }),
    { numRuns: 200 },
  );
});

test("numbers of 64 bits are strings, keys are utf8 and hex, an open end is null", () => {
  const { descriptor: present } = record({ epoch: 2 ** 53 - 1, node: "n1", start: "a" });
  const sent = refusalToHttp(refusal("STALE_EPOCH", { descriptors: [present] }));
  expect(sent.headers).toEqual({ "content-type": "application/json" });
  expect(JSON.parse(sent.body)).toEqual({
    error: {
      reason: "STALE_EPOCH",
      message: "STALE_EPOCH for a test; do nothing",
      metadata: {},
      field: null,
      retryAfterMs: null,
      descriptors: [
        {
          rangeId: "r1",
          keyspace: "k",
          start: { utf8: "a", hex: "61" },
          end: null,
          epoch: "9007199254740991",
          owner: { nodeId: "n1", incarnation: "1" },
          replicas: [],
          descriptorRevision: "9007199254740991",
          group: 1,
        },
      ],
    },
  });
});

test("a delay is also told in whole seconds, rounded up", () => {
  const { headers } = refusalToHttp(refusal("TRANSIENT", { retryAfterMs: 50 }));
  expect(headers["retry-after"]).toBe("1");
});

test("a descriptor with an epoch of 2^53 or a broken part is left out, the rest is kept", () => {
  const { descriptor: present } = record({ epoch: 5, node: "n1" });
  const { body } = refusalToHttp(refusal("NOT_OWNER", { descriptors: [present] }));
  const changes = [
    ['"epoch":"5"', '"epoch":"9007199254740992"'],
    ['"epoch":"5"', '"epoch":5'],
    ['"epoch":"5"', '"epoch":""'],
    ['"group":1', '"group":1.5'],
    ['"rangeId":"r1"', '"rangeId":null'],
    ['"start":null', '"start":{"hex":"6"}'],
  ] as const;
  for (const [from, to] of changes) {
    expect(body).toContain(from);
    const { refusal: read1, isAnswered } = read(body.replace(from, to));
    expect([read1.reason, read1.descriptors, isAnswered]).toEqual(["NOT_OWNER", [], true]);
  }
});

test("of anything else nothing is believed: a change may have been made, a read was not", async () => {
  const foreign = fc.oneof(fc.string(), fc.json(), fc.constant('{"error":{"reason":"toString"}}'));
  await fc.assert(
    fc.property(fc.option(foreign, { nil: undefined }), (body) => {
      const change = read(body, true);
      expect([change.refusal.reason, change.isAnswered]).toEqual(["UNCERTAIN", false]);
      expect(read(body, false).refusal.reason).toBe("TRANSIENT");
    }),
  );
});
