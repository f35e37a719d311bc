/**
 * Lists of nodes and keyspaces in the texts of problems, which have to fit on a line.
 */

/** The most nodes and keyspaces that a problem names. */
export const NAMED_MAX = 10;

export function named(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return names.slice(0, NAMED_MAX).join(", ") + more;
}
