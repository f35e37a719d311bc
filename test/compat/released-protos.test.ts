// The protos are compatible with the released ones, on the wire and in generated code.
import { spawnSync } from "node:child_process";
import path from "node:path";
import { expect, test } from "vitest";
import { releasedBuild, RELEASES, ROOT } from "../kit/processes/builds.ts";

/** Release 0.1.0 had no package options, and code for Go could not be generated without them. */
const ADDED_OPTIONS = [
  "FILE_SAME_GO_PACKAGE",
  "FILE_SAME_JAVA_MULTIPLE_FILES",
  "FILE_SAME_JAVA_OUTER_CLASSNAME",
  "FILE_SAME_JAVA_PACKAGE",
  "FILE_SAME_OBJC_CLASS_PREFIX",
];

function breaking(protos: string, against: string, except: readonly string[] = []) {
  const config = JSON.stringify({ version: "v1", breaking: { use: ["FILE"], except } });
  const buf = path.join(ROOT, "node_modules/@bufbuild/buf/bin/buf");
  const words = [buf, "breaking", protos, "--against", against, "--config", config];
  const { status, stderr, stdout } = spawnSync(process.execPath, words, { encoding: "utf8" });
  return { status, output: stdout + stderr };
}

test.each(RELEASES)("buf finds no breaking change since %s", async (release) => {
  const released = path.join((await releasedBuild(release)).root, "proto");
  const today = path.join(ROOT, "proto");
  const except = release === "0.1.0" ? ADDED_OPTIONS : [];
  expect(breaking(today, released, except)).toEqual({ status: 0, output: "" });
});

test("buf does compare: in the other direction, it takes an addition for a removal", async () => {
  const released = path.join((await releasedBuild("0.2.0")).root, "proto");
  expect(breaking(released, path.join(ROOT, "proto")).output).toContain('"min_in_sync"');
});
