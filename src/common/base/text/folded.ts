/**
 * Fields that take one line when Node prints an uncaught error. Node prints all that such an error
 * holds, but it calls neither getters nor `inspect.custom`. A folded field is an own, enumerable
 * getter, so programs and JSON read it as any other, and `console.log` shows it unfolded.
 */

const INSPECT = Symbol.for("nodejs.util.inspect.custom");

export function foldFields<T extends Error>(error: T, ...names: readonly (keyof T)[]): void {
  for (const name of names) {
    const value = error[name];
    if (value === undefined) continue;
    Object.defineProperty(error, name, {
      get: () => value,
      set(this: object, next: unknown): void {
        Object.defineProperty(this, name, { value: next, writable: true });
      },
    });
  }
  Object.defineProperty(error, INSPECT, { value: unfolded, writable: true, configurable: true });
}

function unfolded(this: Error): object {
  const copy = Object.create(Object.getPrototypeOf(this) as object) as object;
  for (const name of Reflect.ownKeys(this)) {
    if (name === INSPECT) continue;
    const enumerable = Object.prototype.propertyIsEnumerable.call(this, name);
    Object.defineProperty(copy, name, { value: Reflect.get(this, name), enumerable });
  }
  return copy;
}
