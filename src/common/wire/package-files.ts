/**
 * What the code needs from the package's other files. The build replaces this module with the
 * values of its exports (cli/checkout.mjs), so a program that bundles the library needs no file
 * beside it. Every export must therefore be plain JSON.
 */

import { readdirSync, readFileSync } from "node:fs";

const ROOT = new URL("../../../", import.meta.url);

/** The text of each proto file, by a path such as "cadastre/v1/errors.proto". */
export const PROTO_TEXTS: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(new URL("proto", ROOT), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".proto"))
    .map((name) => name.replaceAll("\\", "/"))
    .toSorted((a, b) => (a < b ? -1 : 1))
    .map((name) => [name, read(`proto/${name}`)]),
);

export const VERSION: string = (JSON.parse(read("package.json")) as { version: string }).version;

function read(name: string): string {
  return readFileSync(new URL(name, ROOT), "utf8");
}
