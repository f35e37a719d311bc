/**
 * Fields that take one line when Node prints an error. Node prints an uncaught error with all that
 * it holds, and ignores `inspect.custom`, but it does not call getters. A folded field is still an
 * own, enumerable and writable property, so programs, JSON and loggers read it as any other.
 */

export function foldFields<T extends Error>(error: T, ...names: readonly (keyof T)[]): void {
  for (const name of names) {
    let value = error[name];
    if (value === undefined) continue;
    const get = (): typeof value => value;
    const set = (next: typeof value): void => void (value = next);
    Object.defineProperty(error, name, { get, set, enumerable: true, configurable: true });
  }
}
