/**
 * The proto files as they are written. The build replaces each module of this folder with the
 * values of its exports (.ci/bundle.mjs), so a program that bundles the library needs no file
 * beside it. Every export must therefore be plain JSON.
 */

import { readdirSync, readFileSync } from "node:fs";
import { PACKAGE_URL } from "../../package-root.ts";

const FOLDER = new URL("proto/", PACKAGE_URL);

/** The text of each proto file, by a path such as "cadastre/v1/errors.proto". */
export const PROTO_TEXTS: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(FOLDER, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".proto"))
    .map((name) => name.replaceAll("\\", "/"))
    .toSorted((a, b) => (a < b ? -1 : 1))
    .map((name) => [name, readFileSync(new URL(name, FOLDER), "utf8")]),
);
