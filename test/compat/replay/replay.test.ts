import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import type { Variant } from "../../../src/common/base/codec.ts";
import { catalogOf, fileOf, formName, formOfRequest, type RecordedLog } from "./logs.ts";
import { replay, requestOf, startOf } from "./logs.ts";

function declaredForms(version: number): string[] {
  return [0, 1].flatMap((group) =>
    catalogOf({ group: group as GroupId })
      .features.flatMap(({ commands }) =>
        Object.entries(commands as Record<string, Variant<never>>),
      )
      .flatMap(([kind, variant]) =>
        [variant, ...(variant.later ?? [])]
          .filter((form) => (form.version ?? 1) <= version)
          // A cluster is raised in the newest form that it has.
          .filter(({ tag }) => !(kind === "raiseVersion" && tag === variant.tag && version >= 6))
          .map(({ tag }) => formName(group, kind, tag)),
      ),
  );
}

const VERSIONS = Array.from({ length: SUPPORTED_VERSION }, (_, at) => at + 1);

describe.each(VERSIONS)("the stored logs of cluster version %i", (version) => {
  const text = brotliDecompressSync(readFileSync(fileOf(version))).toString();
  const logs = JSON.parse(text) as RecordedLog[];

  test("have every form of every command of that version", () => {
    const stored = logs.flatMap((log) => {
      const machine = startOf(log);
      const requests = log.entries.flatMap(([, one]) => requestOf(machine, one) ?? []);
      return requests.map((request) => formOfRequest(log, request));
    });
    expect([...new Set(declaredForms(version)).difference(new Set(stored))]).toEqual([]);
  });

  test("replay to the answers and states that their release had", () => {
    expect(logs.map((log) => replay(log))).toEqual(logs.map(({ digests }) => digests));
  });
});
