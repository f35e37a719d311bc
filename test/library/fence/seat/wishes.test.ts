// The owner is asked before its bounds change: it agrees, names another key, or refuses (law 24).
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ok } from "../../../../src/common/base/result.ts";
import type { DecideBounds } from "../../../../src/library/fence/group/wishes.ts";
import { header, refuse, snapshotFrame } from "../../client/support.ts";
import { type FakeDirectory, holding } from "../fake-directory.ts";
import { revision } from "../support.ts";

const [WISHED, OTHER] = [utf8ToBytes("c"), utf8ToBytes("d")];
const ANSWERS = ["splitRange", "mergeRanges", "refuseBounds"];

/** Wishes r0 split at the key, or merged; answers what the owner has sent, by method. */
async function wish(directory: FakeDirectory, splitKey: Uint8Array | undefined) {
  const { model, network } = directory;
  const first = directory.override;
  directory.override = (method, request) => {
    if (method === "listKeyspaces") {
      return ok({ header: header({ revision: model.revision }), keyspaces: [], nextPageToken: "" });
    }
    if (!ANSWERS.includes(method)) return undefined;
    return first?.(method, request) ?? ok({ header: header({ revision: model.revision }) });
  };
  await directory.act(() => {
    const wished = { revision: revision(++model.revision), splitKey, refusal: undefined };
    const records = model.ranges.map((range) => {
      return { ...model.record(range), wish: range.id === "r0" ? wished : undefined };
    });
    model.frames.push(snapshotFrame(model.revision, records));
  });
  await directory.pass(2_000);
  return ANSWERS.flatMap((method) =>
    network.callsOf(method).map(({ request }) => [method, request]),
  );
}

test.each<[string, DecideBounds, [string, object]]>([
  ["agrees", () => ({ kind: "agreed" }), ["splitRange", { splitKey: WISHED, atOnce: true }]],
  [
    "shifts the key",
    () => ({ kind: "agreed", splitKey: OTHER }),
    ["splitRange", { splitKey: OTHER }],
  ],
  ["refuses", () => ({ kind: "refused", why: "busy" }), ["refuseBounds", { why: "busy" }]],
  [
    "fails",
    () => Promise.reject(new Error("no disk")),
    ["refuseBounds", { why: "the owner failed to decide: Error: no disk" }],
  ],
])("a process that %s is asked once, and the directory told once", async (_how, decide, sent) => {
  const decideBounds = vi.fn<DecideBounds>(decide);
  const { directory } = await holding({ decideBounds });
  expect(await wish(directory, WISHED)).toMatchObject([sent]);
  expect(decideBounds).toHaveBeenCalledOnce();
});

test("a key at which the range can't be split becomes a refusal", async () => {
  const { directory } = await holding();
  directory.override = (method) => (method === "splitRange" ? refuse("INVALID") : undefined);
  const sent = await wish(directory, WISHED);
  expect(sent.map(([method]) => method)).toEqual(["splitRange", "refuseBounds"]);
});

test("an owner merges two ranges only if it serves both", async () => {
  const [one, both] = [await holding(), await holding()];
  await both.directory.grant(1);
  expect(await wish(one.directory, undefined)).toMatchObject([["refuseBounds", { rangeId: "r0" }]]);
  const ranges = { left: { rangeId: "r0" }, right: { rangeId: "r1" } };
  expect(await wish(both.directory, undefined)).toMatchObject([["mergeRanges", ranges]]);
});
