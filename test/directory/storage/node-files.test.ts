import { chmodSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { InvariantError } from "../../../src/common/base/assert.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { NodeFileStore } from "../../../src/common/disk/node-files.ts";
import { describeFileStore } from "../../kit/conformance/file-store.ts";
import { testFolder, withTempDir } from "../../kit/folders.ts";
import { asOrdinaryUser, storageErrorOf } from "./level-harness.ts";

describeFileStore("a directory", (run) => withTempDir((dir) => run(new NodeFileStore(dir))));

test("no name leads out of the data directory", async () => {
  const dir = testFolder();
  const files = new NodeFileStore(join(dir, "data"));
  for (const name of ["../file", "/file", "a/../../file", "a/b/c", "", "a/", ".", ".."]) {
    expect(() => files.remove(name)).toThrow(InvariantError);
  }
});

test("folders in a folder are not its files", async () => {
  const dir = testFolder();
  mkdirSync(join(dir, "folder", "deeper"), { recursive: true });
  expect(await new NodeFileStore(dir).list("folder")).toEqual([]);
});

test("a full disk is named, at a write and at a sync", async () => {
  const dir = testFolder();
  const files = new NodeFileStore(dir);
  symlinkSync("/dev/full", join(dir, "full"));
  const file = await files.openForAppend("full");
  const error = await storageErrorOf(file.append(utf8ToBytes("x")), "diskFull");
  expect(error.message).toContain(join(dir, "full"));
  await file.close();
  await storageErrorOf(files.writeSynced("full", 0, utf8ToBytes("x")), "diskFull");
});

test("a file that the server's user may not read is named", async () => {
  const dir = testFolder();
  writeFileSync(join(dir, "file"), "secret");
  chmodSync(join(dir, "file"), 0o000);
  chmodSync(dir, 0o555);
  const files = new NodeFileStore(dir);
  await asOrdinaryUser(async () => {
    await storageErrorOf(files.readWhole("file"), "permissionDenied");
    await storageErrorOf(files.openForRead("file"), "permissionDenied");
    await storageErrorOf(files.openForAppend("new"), "permissionDenied");
  });
  chmodSync(dir, 0o700);
  expect(existsSync(join(dir, "new"))).toBe(false);
});
