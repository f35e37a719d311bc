/**
 * The package's version. The build replaces this module with its value (.ci/bundle.mjs), so a
 * program that bundles the library needs no file beside it.
 */

import { readFileSync } from "node:fs";
import { PACKAGE_URL } from "../../package-root.ts";

const manifest = readFileSync(new URL("package.json", PACKAGE_URL), "utf8");

export const VERSION: string = (JSON.parse(manifest) as { version: string }).version;
