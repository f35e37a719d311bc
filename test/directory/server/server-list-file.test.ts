/** The list of servers is kept for the next process, and no start fails for want of it. */

import { expect, test } from "vitest";
import { ServerListFile } from "../../../src/directory/server/process/server-list-file.ts";
import type { FileStore } from "../../../src/common/disk/files.ts";
import { QUIET } from "../../kit/values.ts";

function reading(readWhole: FileStore["readWhole"]): Promise<unknown> {
  return new ServerListFile({ readWhole } as FileStore, QUIET).read();
}

test("a list that the disk does not give is one that is learnt again", async () => {
  expect(await reading(() => Promise.reject(new Error("EIO")))).toBeUndefined();
  expect(await reading(() => Promise.resolve(undefined))).toBeUndefined();
  expect(await reading(() => Promise.resolve(new Uint8Array([1, 2, 3, 4, 5])))).toBeUndefined();
});
