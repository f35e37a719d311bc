// Up to release 0.3.0, the folders of dist lay side by side. Later builds group them.
import { existsSync } from "node:fs";
import path from "node:path";

const GROUPS = ["", "common", "directory", "library", "cli", "cli/verbs"];

/** Finds a compiled module, such as "client/index.js", in the dist folder of any build. */
export function modulePath(dist: string, file: string): string {
  const found = GROUPS.map((group) => path.join(dist, group, file)).find((one) => existsSync(one));
  if (found === undefined) throw new Error(`${dist} has no ${file}`);
  return found;
}
