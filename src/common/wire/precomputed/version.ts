/**
 * The package's version. The build replaces this module with its value.
 */

import { readFileSync } from "node:fs";
import { PACKAGE_URL } from "../../package-root.ts";

const manifest = readFileSync(new URL("package.json", PACKAGE_URL), "utf8");

export const VERSION: string = (JSON.parse(manifest) as { version: string }).version;
