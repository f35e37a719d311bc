// A check that is written by hand cannot be left out, and a wrong rule is never built.
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { described } from "../../../src/common/wire/described.ts";
import { serializer } from "../../../src/common/wire/protobuf/messages.ts";
import { ProtoType } from "../../../src/common/wire/protobuf/schema.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

test.each([
  ["SplitRangeRequest", "cadastre.v1.SplitRangeRequest.splitKey has a codec"],
  ["CopyReport", "cadastre.v1.CopyReport has its check"],
])("a %s cannot be read without what is written by hand", (name, problem) => {
  const { decode } = serializer(new ProtoType(`cadastre.v1.${name}`), described());
  expect(() => decode(new Uint8Array())).toThrow(problem);
});

test("a bound that names no limit stops the generator, which names the field", () => {
  const copy = mkdtempSync(join(tmpdir(), "cadastre-generate-"));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  for (const one of [".ci", "proto"]) cpSync(join(ROOT, one), join(copy, one), { recursive: true });
  for (const one of ["node_modules", "src"]) symlinkSync(join(ROOT, one), join(copy, one));
  const proto = join(copy, "proto/cadastre/v1/common.proto");
  writeFileSync(proto, readFileSync(proto, "utf8").replace("..NAME_CHARS_MAX]", "..NAME_MAX]"));
  const args = [join(copy, ".ci/generate.mjs"), join(copy, "out")];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(status).toBe(1);
  expect(stderr).toContain("cadastre.v1.Header.cluster_id: there is no limit NAME_MAX");
});
