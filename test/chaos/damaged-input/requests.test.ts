// Every RPC, with names and ids that exist, and one field at an extreme. A server answers or
// refuses each. It would end if a call, an answer's encoding or a later log entry threw.
// REQUEST_SEEDS=20 runs the long form.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { methodOf } from "../../../src/common/wire/api-services.ts";
import { methodRows } from "../../../src/common/wire/methods.ts";
import { Rig, valueOf } from "../../directory/server/heartbeat/rig.ts";
import { freshId } from "../../kit/virtual/calls.ts";
import { there } from "../../kit/there.ts";
import { samplesOf } from "../../common/wire/arbitraries/arbitraries.ts";
import { extremesOf } from "./extremes.ts";

const SEEDS = Number(process.env["REQUEST_SEEDS"] ?? 1);
const EXTREMES_MAX = 150;

/** Replaces the fields that name something, at any depth, and shortens lists. */
function withReal(value: unknown, real: Record<string, unknown>): unknown {
  if (Array.isArray(value)) return value.slice(0, 1).map((one) => withReal(one, real));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  const fields = Object.entries(value).map(([name, field]) => [
    name,
    field !== undefined && name in real ? real[name] : withReal(field, real),
  ]);
  return Object.fromEntries(fields);
}

async function start() {
  const rig = await Rig.start({ count: 1 }, { leaseDurationMs: 600_000 });
  await rig.owner("a", ["g"]);
  await rig.owner("b");
  const { descriptorRevision, epoch, group, rangeId, span } = await rig.rangeAt("g");
  const { incarnation } = there(rig.root.nodes.get("a"));
  const range = { group, rangeId, span, epoch, descriptorRevision, asOf: epoch };
  const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  const keyspace = { keyspace: "demo", keyspaceId: rig.root.keyspaceIds.get("demo") };
  const others = { nodeId: "a", toNodeId: "b", incarnation, serverId: 1, pageToken: "" };
  const real = { ...range, ...expected, ...keyspace, ...others };
  return { rig, real };
}

const UNARY = methodRows().filter(({ row }) => row.kind === "unary");

test.each(UNARY)("$method", { timeout: 60_000 * SEEDS }, async (named) => {
  const { method, row, service } = named;
  const failures: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++) {
    let { real, rig } = await start();
    const [sample] = await fc.sample(samplesOf(service, method).request, { seed, numRuns: 1 });
    const request = withReal(sample, { ...real, requestId: undefined }) as object;
    const all = [["unchanged", request] as const, ...extremesOf(request)];
    const step = Math.ceil(all.length / EXTREMES_MAX);
    for (const [what, changed] of all.filter((_, at) => at % step === (seed - 1) % step)) {
      let bytes;
      try {
        bytes = row.encodeRequest({
          ...changed,
          ...("requestId" in changed && { requestId: freshId() }),
        });
      } catch {
        continue; // The wire cannot carry it.
      }
      const sent = row.decodeRequest(bytes);
      if (!sent.ok) continue;
      try {
        const answer = await rig.result(methodOf(rig.at(), named)(sent.value, { timeoutMs: 300 }));
        if (answer.ok) row.encodeAnswer(answer.value);
        else expect(answer.error.reason, answer.error.message).not.toBe("INTERNAL");
        if (!answer.ok || !row.mutates) continue;
        valueOf(row.decodeAnswer(row.encodeAnswer(answer.value)));
        await rig.clock.advance(1_100);
      } catch (error) {
        failures.push(`seed ${seed}, ${what}: ${String(error)}`);
      }
      ({ real, rig } = await start());
    }
  }
  expect(failures).toEqual([]);
});
