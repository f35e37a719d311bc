import { expect, test } from "vitest";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { tidbKey, tidbKeyToText } from "../../../src/common/keys/tidb.ts";

const TABLE_45 = "74800000000000002d";

test.each([
  ["t_45_", ""],
  ["t_45_r", "5f72"],
  ["t_45_r_0", "5f728000000000000000"],
  ["t_45_r_5000", "5f728000000000001388"],
  ["t_45_r_-1", "5f727fffffffffffffff"],
  ["t_45_r_038000000000000005", "5f72038000000000000005"],
  ["t_45_i_2_", "5f698000000000000002"],
  ["t_45_i_2_016d", "5f698000000000000002016d"],
  ["t_45_00ff", "00ff"],
])("%s is read as TiDB stores it, and shown the same way", (text, hex) => {
  expect(bytesToHex(tidbKey(text) ?? new Uint8Array(0))).toBe(TABLE_45 + hex);
  expect(tidbKeyToText(Buffer.from(TABLE_45 + hex, "hex"))).toBe(text);
});

test("other spellings give the same key", () => {
  expect(tidbKey("t_45_r_18446744073709551615")).toEqual(tidbKey("t_45_r_-1"));
  expect(tidbKey("t_45_5f728000000000001388")).toEqual(tidbKey("t_45_r_5000"));
});

test.each(["", "t_", "t_x_", "t_45_r_x", "t_45_i_1_abc", "at_45_"])("%j is no TiDB key", (text) => {
  expect(tidbKey(text)).toBeUndefined();
});
