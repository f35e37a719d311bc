// Law 8 against a service that applies the rule literally, key by key. Ranges are split, merged,
// excepted and given successors while frames and answers arrive late, twice, or as snapshots.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { spansOverlap } from "../../../../src/common/base/span.ts";
import type { SentRenewal } from "../../../../src/library/fence/leases/lease-steps.ts";
import { deadlineOf } from "../../../../src/library/fence/leases/shared-lease.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import { changesFrame, record, snapshotFrame, span } from "../../client/support.ts";
import { Bench, holdChange, ms, renewAnswer } from "../support.ts";

const KEYS = ["a", "b", "c", "d"];
const CHANGES = ["grant", "expire", "successor", "split", "split", "merge", "merge", "replicas"];
const MESSAGES = ["frame", "frame", "snapshot", "send", "sendExcept", "serve", "answer", "round"];
const OPS = [...CHANGES, ...MESSAGES, "release"];

interface Range {
  readonly id: string;
  readonly from: number;
  readonly to: number;
  readonly epoch: number;
  readonly revision: number;
  readonly isOurs: boolean;
  readonly hasSuccessor: boolean;
}

function toRecord({ epoch, from, hasSuccessor, id, isOurs, revision, to }: Range): api.RangeRecord {
  const bounds = { start: KEYS[from] ?? "", end: KEYS[to] ?? "" };
  const fields = { id, epoch, revision, node: isOurs ? "n1" : undefined, ...bounds };
  return record(hasSuccessor ? { ...fields, successor: "n2" } : fields);
}

class RenewalRun {
  readonly bench = new Bench();
  revision = 1;
  ranges: Range[] = [
    { id: "r0", from: 0, to: 4, epoch: 1, revision: 1, isOurs: true, hasSuccessor: false },
  ];
  readonly changes: api.HoldChange[] = [];
  readonly frames: api.WatchFrame[] = [];
  readonly sent: SentRenewal[] = [];
  readonly answers: { sent: SentRenewal; answer: api.RenewAnswer }[] = [];
  /** For each key, the deadlines that the service has given. */
  readonly extensions = KEYS.map((): number[] => []);

  run(op: string, at: number): void {
    const { bench } = this;
    const index = at % this.ranges.length;
    const [range, next] = this.ranges.slice(index);
    if (range === undefined) throw new Error("ranges tile the keys");
    bench.nowMs++;
    const revision = ++this.revision;
    const isFree = range.isOurs && !range.hasSuccessor;
    if (op === "grant" && !range.isOurs) {
      this.change("granted", [range], [{ ...range, isOurs: true, epoch: revision, revision }]);
    } else if (op === "expire" && range.isOurs) {
      this.change("expired", [range], [{ ...range, isOurs: false, hasSuccessor: false, revision }]);
    } else if (op === "successor" && range.isOurs) {
      const kind = isFree ? "successorSet" : "successorLifted";
      this.change(kind, [range], [{ ...range, hasSuccessor: isFree }]);
    } else if (op === "replicas" && range.isOurs) {
      this.change("reshaped", [range], [{ ...range, revision }]);
    } else if (op === "split" && isFree && range.to - range.from > 1) {
      const key = range.from + 1 + (at % (range.to - range.from - 1));
      const right = { ...range, id: `r${revision}`, from: key, revision };
      this.change("reshaped", [range], [{ ...range, to: key, revision }, right]);
    } else if (op === "merge" && isFree && next?.isOurs === true && !next.hasSuccessor) {
      const epoch = Math.max(range.epoch, next.epoch);
      this.changes.push(holdChange("retired", revision, toRecord(next)));
      this.change("reshaped", [range, next], [{ ...range, to: next.to, epoch, revision }]);
    } else this.communicate(op, at);
  }

  communicate(op: string, at: number): void {
    const { answers, bench, frames, sent } = this;
    if (op === "snapshot") {
      frames.splice(0, Infinity, snapshotFrame(this.revision, this.ranges.map(toRecord)));
    }
    if (op === "frame" || op === "snapshot") {
      for (const frame of frames.splice(0, at % 3)) bench.step({ kind: "frame", frame });
    }
    if (op === "release") {
      const holds = bench.keeper.holds().slice(at, at + 1);
      bench.step({ kind: "released", rangeIds: holds.map((one) => one.record.descriptor.rangeId) });
    }
    if (op === "send" || op === "sendExcept" || op === "round") {
      const unhealthy = record({ start: KEYS[at % 4] ?? "", end: KEYS[(at % 4) + 1] ?? "" });
      const renewal = bench.keeper.renewal(ms(bench.nowMs), op === "sendExcept" ? [unhealthy] : []);
      if (renewal !== undefined) sent.unshift(renewal);
    }
    const renewal = sent[op === "round" ? 0 : at % 2];
    if ((op === "serve" || op === "round") && renewal) answers.unshift(this.renew(renewal));
    const answered = answers[op === "round" ? 0 : at % 2];
    if ((op === "answer" || op === "round") && answered)
      bench.step({ kind: "renewed", ...answered });
  }

  change(kind: api.HoldChangeKind, before: Range[], after: Range[]): void {
    this.ranges = [...this.ranges.filter((one) => !before.includes(one)), ...after];
    this.ranges.sort((a, b) => a.from - b.from);
    for (const one of kind === "expired" ? before : after) {
      this.changes.push(holdChange(kind, this.revision, toRecord(one)));
    }
    const changes = [...new Set([...before, ...after].map(({ id }) => id))].map((id) => {
      const [from, to] = [before, after].map((some) => some.find((one) => one.id === id));
      return {
        cause: "expired" as const,
        before: from && toRecord(from),
        after: to && toRecord(to),
      };
    });
    this.frames.push(changesFrame([[this.revision, changes]]));
  }

  renew(sent: SentRenewal): RenewalRun["answers"][number] {
    const deadlineMs = deadlineOf(sent.firstSentMs, 10_000);
    for (const range of this.ranges) {
      const { epoch, from, hasSuccessor, isOurs, to } = range;
      const bounds = toRecord(range).descriptor.span;
      const isExcepted = sent.except.some((one) => spansOverlap(one.span, bounds));
      if (!isOurs || hasSuccessor || isExcepted || epoch > sent.asOf) continue;
      for (const ofKey of this.extensions.slice(from, to)) ofKey.push(deadlineMs);
    }
    const changes = this.changes.filter(({ revision }) => revision > sent.asOf);
    return { sent, answer: renewAnswer(this.revision, changes) };
  }

  /** The owner's deadline and the service's, for each key that the owner has a hold of. */
  deadlines(): { owner: number; service: number }[] {
    return KEYS.flatMap((key, at) => {
      const hold = this.bench.keeper.find("k", span(key, "").startKey);
      const made = this.extensions[at] ?? [];
      return hold ? { owner: hold.lease.deadlineMs ?? 0, service: Math.max(0, ...made) } : [];
    });
  }
}

const ops = fc.array(fc.tuple(fc.constantFrom(...OPS), fc.nat(5)), {
  minLength: 30,
  maxLength: 80,
});

test("no key's deadline at the owner is one that the service did not give it", async () => {
  let extended = 0;
  await fc.assert(
    fc.property(ops, (run) => {
      const world = new RenewalRun();
      world.run("snapshot", 1);
      for (const [op, at] of run) {
        world.run(op, at);
        for (const { owner, service } of world.deadlines()) {
          if (owner > service) expect.fail(`after ${op}: ${owner} is beyond ${service}`);
          if (owner > 0) extended++;
        }
      }
    }),
    { numRuns: 6_000, seed: 8 },
  );
  expect(extended).toBeGreaterThan(50_000);
});

test("a renewal that is answered at once extends every held key that the service extended", async () => {
  let extended = 0;
  await fc.assert(
    fc.property(ops, (run) => {
      const world = new RenewalRun();
      world.run("snapshot", 1);
      for (const [op, at] of run.filter(([name]) => name !== "release")) {
        world.run(op, at);
        if (op !== "round") continue;
        const given = deadlineOf(ms(world.bench.nowMs), 10_000);
        for (const { owner, service } of world.deadlines()) {
          if (service === given && owner !== given) expect.fail(`${owner} is not ${given}`);
          if (service === given) extended++;
        }
      }
    }),
    { numRuns: 2_000, seed: 8 },
  );
  expect(extended).toBeGreaterThan(2_000);
}, 120_000);
