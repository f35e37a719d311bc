// A program cannot read the entry that raises the cluster to a version that it does not support.
import { expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../../src/common/base/cluster-version.ts";
import { decode, encode } from "../../../../src/common/base/codec.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";
import { raiseTo } from "../../../../src/directory/machine/root/servers.ts";

test.each([2, 3, 4, 5])("the entry for version %i keeps its released form", (version) => {
  expect(ROOT.versionOf(raiseTo(version, []))).toBe(2);
});

test("the entry for today's version is read, and that for the next one is not", () => {
  const request = { requestId: undefined, command: raiseTo(SUPPORTED_VERSION, []) };
  expect(ROOT.versionOf(request.command)).toBe(6);
  const bytes = encode(ROOT.requestCodec, request);
  expect(decode(ROOT.requestCodec, bytes)).toEqual({ ok: true, value: request });
  const next = bytes.map((byte, at) => (at === bytes.length - 1 ? byte + 1 : byte));
  expect(decode(ROOT.requestCodec, next).ok).toBe(false);
});
