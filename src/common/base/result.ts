/**
 * A value or a refusal, for functions whose failures are ordinary answers.
 * Bugs are thrown (assert.ts), failures of the world are errors with a code.
 */

/** A value or an error. Check `ok` to see which. */
export type Result<T, E> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: E };

/** Makes a Result that holds a value. */
export function ok<T>(value: T): { readonly ok: true; readonly value: T } {
  return { ok: true, value };
}

/** Makes a Result that holds an error. */
export function failed<E>(error: E): { readonly ok: false; readonly error: E } {
  return { ok: false, error };
}

/** Also true of another realm's errors. In Jest, those of Node's own modules are such errors. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}
