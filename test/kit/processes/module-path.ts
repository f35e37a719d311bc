// Up to release 0.3.0, dist held one file for each module. Later builds hold a bundle, with a file
// for each entry point of .ci/bundle.mjs. `releasedBuild` keeps their single modules as well.
import { existsSync } from "node:fs";
import path from "node:path";

/** Release 0.4.0 sorted the modules into these folders. */
const PARTS = ["common", "directory", "library"];

/** Finds a compiled module, by a path of release 0.3.0 such as "client/index.js", in any build. */
export function modulePath(dist: string, file: string): string {
  const entry = file
    .replace(/^cli\/demo\//, "demo/")
    .replace(/\/index\.js$/, ".js")
    .replaceAll("/", "-");
  const modules = ["", ...PARTS].map((part) => path.join(dist, part, file));
  const found = [path.join(dist, "bundle", entry), ...modules].find(existsSync);
  if (found === undefined) throw new Error(`${dist} has no ${file}`);
  return found;
}
