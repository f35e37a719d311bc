// Who besides its user can enter a directory with data.
import { chmodSync, mkdirSync, statSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { diskFolder } from "../../../src/cli/archive/disk-folder.ts";
import { initFolder } from "../../../src/cli/verbs/certs/folder.ts";
import { claimFolder } from "../../../src/cli/verbs/dev/folder.ts";
import { createPrivate, keepPrivate } from "../../../src/common/disk/private-directory.ts";
import { stageWith } from "../../../src/directory/backup/data-dir.ts";
import { mapFile } from "../../../src/library/client/grpc/map-file.ts";
import { openEpochFile } from "../../../src/library/fence/stores/epoch-file.ts";
import { openNodeData } from "../../../src/library/fence/stores/node-data.ts";
import { testFolder } from "../../kit/folders.ts";
import { open } from "../../library/level/stores.ts";

const IS_LINUX = process.platform === "linux";
const modeOf = (dir: string): string => (statSync(dir).mode & 0o7777).toString(8);

function folderWith(mode: string, parent = testFolder()): string {
  const dir = path.join(parent, "data");
  mkdirSync(dir);
  chmodSync(dir, parseInt(mode, 8));
  return dir;
}

const OPENERS: Record<string, (dir: string) => unknown> = {
  node: async (dir) => (await openNodeData(dir)).close(),
  "epoch file": (dataDir) => openEpochFile({ dataDir, mark: undefined }),
  "level store": async (dir) => (await open(dir)).close(),
  restore: (dir) => stageWith(dir, async (staged) => mkdirSync(staged)),
  "dev cluster": claimFolder,
  export: (dir) => diskFolder(dir, "export").prepare(),
};

test.each(Object.entries(OPENERS))("the folder of a %s is closed, new or old", async (_, use) => {
  const parent = folderWith("755");
  for (const dir of [path.join(parent, "new"), folderWith("775", parent)]) {
    await use(dir);
    expect(modeOf(dir)).toBe("700");
  }
  expect(modeOf(parent)).toBe("755");
});

test.each(Object.entries(OPENERS))("the umask 027 lets no group into a %s", async (_, use) => {
  const parent = path.join(folderWith("755"), "node");
  const umask = process.umask(0o027);
  onTestFinished(() => void process.umask(umask));
  await use(path.join(parent, "store"));
  expect(modeOf(path.join(parent, "store"))).toBe("700");
});

test("a map file and certificates close a folder that they create, and no other", async () => {
  const dir = folderWith("755");
  for (const file of ["map", "maps/map"]) await mapFile(path.join(dir, file)).save([]);
  await initFolder(path.join(dir, "certs"));
  const modes = ["", "map", "maps", "certs"].map((name) => modeOf(path.join(dir, name)));
  expect(modes).toEqual(["755", "600", "700", "700"]);
});

test.each([
  ["777", "700"],
  ["750", "750"],
  ["2775", "2770"],
  ["1777", "1777"],
])("a directory of mode %s ends as %s", (before, after) => {
  const dir = folderWith(before);
  keepPrivate(dir);
  expect(modeOf(dir)).toBe(after);
});

test("a group other than the process's own stays in", () => {
  const dir = folderWith("775");
  const posix = process as { getegid(): number };
  const group = vi.spyOn(posix, "getegid").mockReturnValue(statSync(dir).gid + 1);
  onTestFinished(() => group.mockRestore());
  keepPrivate(dir);
  expect(modeOf(dir)).toBe(IS_LINUX ? "770" : "700");
});

test.each(["2770", "750"])("a group that was let in by mode %s can enter new folders", (mode) => {
  const inner = path.join(folderWith(mode), "store");
  const umask = process.umask(0o022);
  onTestFinished(() => void process.umask(umask));
  createPrivate(inner);
  expect(modeOf(inner)).toBe(mode === "750" ? "755" : IS_LINUX ? "2750" : "700");
});

test("the working directory and its parent stay as they are, and the store in them closes", () => {
  const above = folderWith("755");
  const cwd = folderWith("755", above);
  const store = folderWith("755", cwd);
  const mocked = vi.spyOn(process, "cwd").mockReturnValue(cwd);
  onTestFinished(() => mocked.mockRestore());
  keepPrivate(above);
  keepPrivate(cwd, { folders: ["data", "missing"] });
  expect([above, cwd, store].map(modeOf)).toEqual(["755", "755", "700"]);
});
