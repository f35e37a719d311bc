// The ways in which people and templates spell one value: numbers and booleans in quotes, enum
// values in any letter case, spaces around an address. What has no clear meaning is left as it is,
// for the schema to refuse.
import { z } from "zod";
import { schemaAt } from "./schema.ts";

const NUMBER = /^[-+]?\d+(?:_\d+)*(?:\.\d+)?$/;
const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ["true", true],
  ["yes", true],
  ["on", true],
  ["1", true],
  ["false", false],
  ["no", false],
  ["off", false],
  ["0", false],
]);

/** The value that a text stands for at this path of the configuration. */
export function respell(text: string, path: readonly PropertyKey[]): unknown {
  const type = schemaAt(path);
  const trimmed = text.trim();
  const word = trimmed.toLowerCase();
  if (type instanceof z.ZodNumber)
    return NUMBER.test(word) ? Number(word.replaceAll("_", "")) : text;
  if (type instanceof z.ZodBoolean) return BOOLEANS.get(word) ?? text;
  if (type instanceof z.ZodEnum) return type.safeParse(word).success ? word : text;
  if (type instanceof z.ZodArray && type.element instanceof z.ZodString) {
    return text.split(",").map((item) => item.trim());
  }
  // A text that is valid with its spaces, like the name of a folder, keeps them.
  return type.safeParse(text).success ? text : trimmed;
}
