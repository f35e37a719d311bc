/**
 * Compiles a codec's loop over its fields into straight code. One loop that serves every type of
 * record sees every shape and every field codec, so V8 can neither cache a property's place nor
 * inline a call in it. A function per type is several times faster, which is about a tenth of a
 * grant's cost on a server.
 *
 * The source is built from field names in our own declarations, never from input.
 */

/** Evaluates `expression`, in which each name of `scope` stands for its value. */
export function compile<T>(scope: Readonly<Record<string, unknown>>, expression: string): T {
  // As constants, V8 can fold them into the compiled code.
  const constants = `const { ${Object.keys(scope).join()} } = scope`;
  const source = `"use strict"; ${constants}; return ${expression};`;
  // oxlint-disable-next-line typescript/no-implied-eval
  return (new Function("scope", source) as (given: typeof scope) => T)(scope);
}
