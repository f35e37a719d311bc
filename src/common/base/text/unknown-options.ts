/**
 * Warnings about input that has no effect, such as a misspelt option. They are not errors, because
 * a program that has always passed such an option must keep running.
 */

import { nearMiss } from "./near-miss.ts";
import { printableLine } from "./printable.ts";

/** Bounds memory and output if a caller passes data, with ever new names, in place of options. */
const WARNINGS_MAX = 1_000;
const NAME_CHARS_MAX = 64;

/** The library's log. Without one, warnings go to `process.emitWarning`. */
export interface WarningLog {
  write(level: "warn", message: string, fields: object): void;
}

/** Every option of a type. The type checker rejects a list that lacks one, or has one too many. */
export type OptionNames<Options> = { readonly [Name in keyof Options]-?: true };

/** Warns of each unknown option that has a value. It is cheap enough to run for every request. */
export type OptionCheck = (options: unknown, log?: WarningLog) => void;

/**
 * Builds the check of one entry point, which `subject` names in the warning.
 *
 * @example
 * const warnOfUnknown: OptionCheck = optionCheck<ScanOptions>("store.scan", { limit: true });
 */
export function optionCheck<Options>(
  subject: string,
  names: NoInfer<OptionNames<Options>>,
): OptionCheck {
  const known = new Set(Object.keys(names));
  const isFirst = firstTimes();
  return (options, log) => {
    if (typeof options !== "object") return;
    for (const name in options) {
      if (known.has(name) || Reflect.get(options, name) === undefined) continue;
      if (isFirst(name, log)) warn(unknownText(subject, name, [...known]), log);
    }
  };
}

/** The part of `options` that an inner entry point knows, so that it has nothing to warn of. */
export function knownOptions<Options extends object, Name extends string>(
  options: Options,
  names: Readonly<Record<Name, true>>,
): Pick<Options, Name & keyof Options> {
  const known = Object.keys(names).filter((name) => name in options);
  const entries = known.map((name) => [name, options[name as keyof Options]]);
  return Object.fromEntries(entries) as Pick<Options, Name & keyof Options>;
}

const isNewProblem = firstTimes();

/** Reports other input that was not applied, once. `problem` gives the cause and the remedy. */
export function warnOfIgnored(problem: string, log: WarningLog | undefined): void {
  if (isNewProblem(problem, log)) warn(problem, log);
}

function unknownText(subject: string, name: string, known: readonly string[]): string {
  const shown = name.slice(0, NAME_CHARS_MAX);
  // A name often lacks only its unit, as "lease" does.
  const meant = nearMiss(shown, known) ?? known.find((one) => one.startsWith(shown));
  const choice = known.length === 0 ? "remove it" : `use one of ${known.join(", ")}`;
  const remedy = meant === undefined ? choice : `did you mean ${meant}?`;
  return `${subject} ignores the unknown option "${printableLine(shown)}"; ${remedy}`;
}

function warn(problem: string, log: WarningLog | undefined): void {
  if (log === undefined) process.emitWarning(problem, { code: "CADASTRE_IGNORED_OPTION" });
  else log.write("warn", "option ignored", { problem });
}

/** Returns a function that is true only the first time that it sees a text for a given log. */
function firstTimes(): (text: string, log: WarningLog | undefined) => boolean {
  const byLog = new WeakMap<object, Set<string>>();
  return (text, log) => {
    const seen = byLog.get(log ?? process) ?? new Set();
    if (seen.has(text) || seen.size >= WARNINGS_MAX) return false;
    byLog.set(log ?? process, seen.add(text));
    return true;
  };
}
