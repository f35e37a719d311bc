import { expect, test } from "vitest";
import { GRPC_STATUS, isReason, REASONS } from "../../../src/common/wire/errors.ts";
import { readReasonTexts } from "../../../src/common/wire/errors/texts.ts";
import { PUBLIC_PROTOS } from "./loaded.ts";

interface EnumType {
  readonly type: { readonly value: readonly { readonly name: string }[] };
}

test("the reasons of errors.proto and those of the table are the same", () => {
  const loaded = PUBLIC_PROTOS["cadastre.v1.Reason"];
  const names = (loaded as unknown as EnumType).type.value.map(({ name }) => name);
  const inTable = ["REASON_UNSPECIFIED", ...Object.keys(REASONS)];
  expect(new Set(names)).toEqual(new Set(inTable));
  expect(names).toHaveLength(inTable.length);
});

test("errors.proto explains every reason, under the gRPC status of the table", () => {
  const texts = readReasonTexts();
  expect([...texts.keys()]).toEqual(Object.keys(REASONS));
  for (const [name, { status, says, client }] of texts) {
    expect([name, GRPC_STATUS[status as keyof typeof GRPC_STATUS]]).toEqual([
      name,
      REASONS[name].grpc,
    ]);
    expect(says, name).toMatch(/^[A-Z][^/]+\.$/);
    expect(client, name).toMatch(/^[a-z][^/]+\.$/);
  }
  expect(texts.get("STALE_EPOCH")?.client).toBe("refresh that range only, then retry.");
});

test("only the table's own names are reasons", () => {
  expect(isReason("STALE_EPOCH")).toBe(true);
  expect(isReason("REASON_UNSPECIFIED")).toBe(false);
  expect(isReason("toString")).toBe(false);
});
