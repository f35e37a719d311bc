/**
 * Why a storage node's data directory cannot be opened, with the remedy for each cause.
 */

import { codeOf } from "../../../common/disk/errors.ts";
import { isError } from "../../../common/base/result.ts";
import { FolderInUseError } from "../../../common/disk/directory-lock.ts";
import { NodeDataError, untrusted } from "../epochs/node-data-error.ts";

const OPEN_REMEDIES: Readonly<Record<string, string>> = {
  ERR_ACCESS_DENIED: "name it in Node's --allow-fs-read and --allow-fs-write",
  EROFS: "its file system is read-only, so put dataDir or --data-dir on a writable volume",
  ENOSPC: "its file system is full, so free some space there",
  EDQUOT: "its disk quota is used up, so free some space there",
};

export function fromOpenError(error: unknown, folder: string): NodeDataError {
  const code = innermostCode(error);
  const cause = { cause: error };
  const isOurs = error instanceof FolderInUseError && error.holder === "this process";
  if (isOurs) return locked(folder, "this process already");
  if (code === "LEVEL_LOCKED") return locked(folder, "another process", cause);
  if (code === "LEVEL_CORRUPTION") return untrusted("damaged", `${folder} is corrupt`, cause);
  const remedy = OPEN_REMEDIES[code ?? ""] ?? "check the directory and its permissions";
  const message = `${folder} can't be opened (${String(code ?? error)}); ${remedy}`;
  return new NodeDataError("unusable", message, cause);
}

function locked(folder: string, by: string, cause?: ErrorOptions): NodeDataError {
  return new NodeDataError(
    "locked",
    `${folder} is in use by ${by}; close it there, or give this node its own data directory`,
    cause,
  );
}

/** LevelDB's reason stands in the cause of the error that `level` throws. */
function innermostCode(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  const inner = innermostCode(error.cause);
  if (inner !== undefined) return inner;
  return codeOf(error);
}
