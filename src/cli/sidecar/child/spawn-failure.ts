/**
 * Why a service's command could not be spawned, and what to do about it.
 */

import { existsSync } from "node:fs";
import path from "node:path";
import { printableLine } from "../../../common/base/text/printable.ts";
import { usageError } from "../../messages/failure.ts";
import type { Command } from "./protocol.ts";

export function spawnFailure({ cwd, program }: Command, code: string): Error {
  const because = (cause: string, remedy: string): Error =>
    usageError(`cannot run ${printableLine(JSON.stringify(program))}: ${cause}`, remedy);
  if (code === "EACCES")
    return because("it is not executable", "use chmod +x, or put its interpreter before it");
  if (code === "ENOENT" && program.includes("/") && existsSync(path.resolve(cwd, program)))
    return because(
      "its interpreter was not found",
      "check its #! line, and save it with LF line endings",
    );
  return because(
    code === "ENOENT" ? "it was not found" : code,
    "give a program after --, and then its arguments as separate words",
  );
}
