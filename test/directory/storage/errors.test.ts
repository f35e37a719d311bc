import { constants } from "node:os";
import { expect, test } from "vitest";
import {
  fromLevelError,
  STORAGE_ERROR_CODES,
  StorageError,
  type StorageErrorCode,
} from "../../../src/common/disk/errors.ts";

function errorWith(code: string, cause?: unknown): Error {
  return Object.assign(new Error(`text of ${code}\nin two lines`, { cause }), { code });
}

const NOT_OPEN = "LEVEL_DATABASE_NOT_OPEN";

test.each<[string, unknown, StorageErrorCode]>([
  ["a lock that is held", errorWith(NOT_OPEN, errorWith("LEVEL_LOCKED")), "dataDirInUse"],
  ["a corruption at open", errorWith(NOT_OPEN, errorWith("LEVEL_CORRUPTION")), "damaged"],
  ["a corruption later", errorWith("LEVEL_CORRUPTION"), "damaged"],
  ["a system error of LevelDB", errorWith("LEVEL_IO_ERROR"), "ioError"],
  ["a closed LevelDB", errorWith(NOT_OPEN), "ioError"],
  ["an open refused without a code", errorWith(NOT_OPEN, new Error("no code")), "ioError"],
  ["a full disk", errorWith("ENOSPC"), "diskFull"],
  [
    "a full quota",
    Object.assign(errorWith("Unknown system error -122"), { errno: -constants.errno.EDQUOT }),
    "diskFull",
  ],
  ["a forbidden path", errorWith("EACCES"), "permissionDenied"],
  ["a read-only file system", errorWith("EROFS"), "permissionDenied"],
  ["a path through a file", errorWith("ENOTDIR"), "notADirectory"],
  ["a system error that has no row", errorWith("EIO"), "ioError"],
  ["no descriptor left", errorWith("EMFILE"), "tooManyFiles"],
  ["none left in the system", errorWith("ENFILE"), "tooManyFiles"],
  [
    "none left for LevelDB",
    Object.assign(new Error("IO error: 000007.log: Too many open files"), {
      code: "LEVEL_IO_ERROR",
    }),
    "tooManyFiles",
  ],
  ...[
    ["000008.ldb: No space left on device", "diskFull"],
    ["000008.ldb: Disk quota exceeded", "diskFull"],
    ["000008.ldb: Disc quota exceeded", "diskFull"],
    ["000008.ldb: Quota exceeded", "diskFull"],
    ["No space left on device/000008.ldb: Input/output error", "ioError"],
  ].map(([text, code]) => [
    `LevelDB's "${text}"`,
    Object.assign(new Error(`IO error: ${text}`), { code: "LEVEL_IO_ERROR" }),
    code,
  ]),
  ["a string", "broken", "ioError"],
  ["nothing", undefined, "ioError"],
  ["null", null, "ioError"],
  ["an object with a strange code", { code: 7 }, "ioError"],
])("%s becomes a storage error that names the directory", (_, thrown, code) => {
  const error = fromLevelError(thrown, "/data/a");
  expect(error).toBeInstanceOf(StorageError);
  expect(error.code).toBe(code);
  expect(error.message).toMatch(/^[^\n]*\/data\/a[^\n]*: [^\n]+$/);
});

test("a storage error stays what it is", () => {
  const error = new StorageError("serverMismatch", { dir: "/data/a", what: "not yours" });
  expect(fromLevelError(error, "/data/b")).toBe(error);
  expect(fromLevelError(errorWith(NOT_OPEN, error), "/data/b")).toBe(error);
});

test("every code has a remedy of its own", () => {
  const remedies = STORAGE_ERROR_CODES.map(
    (code) => new StorageError(code, { dir: "/data", what: "what" }).message,
  );
  expect(new Set(remedies).size).toBe(STORAGE_ERROR_CODES.length);
  for (const remedy of remedies) expect(remedy).toMatch(/^what: .{20,}$/);
});
