// A data directory that cannot be created is reported with its true cause.
import { existsSync, promises } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import path from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { openNodeData } from "../../../../src/library/fence/stores/node-data.ts";
import { testFolder } from "../../../kit/folders.ts";

test.each([
  ["EROFS", "read-only, so put dataDir or --data-dir on a writable volume"],
  ["ENOSPC", "full, so free some space"],
])("%s is named, although a recursive mkdir reports ENOENT", async (cause, remedy) => {
  const dir = path.join(testFolder(), "nodes", "a");
  const mkdir = vi.spyOn(promises, "mkdir").mockImplementation((folder, options) => {
    const isHidden = options !== undefined || !existsSync(path.dirname(String(folder)));
    const code = isHidden ? "ENOENT" : cause;
    return Promise.reject(Object.assign(new Error(code), { code }));
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    mkdir.mockRestore();
    syncBuiltinESMExports();
  });
  const opening = openNodeData(dir);
  await expect(opening).rejects.toThrow(`(${cause}); its file system is ${remedy}`);
});
