/**
 * The web's classes in a handler's result. They are recognized by their tags, because a program may
 * have more than one copy of each.
 */

const TAGS = {
  Headers: "[object Headers]",
  Object: "[object Object]",
  Response: "[object Response]",
};

export type HeaderValue = string | number | string[];

/** A result in a form that survives serialization, which would empty a Headers or a Response. */
export function toStorable(result: unknown): unknown {
  if (hasTag(result, "Response")) {
    throw new TypeError("a receipt cannot hold a Response; give it { status, headers, body }");
  }
  if (hasTag(result, "Headers")) return { headers: toRecord(result) };
  const answer = Object(result) as { readonly headers?: unknown };
  return hasTag(answer.headers, "Headers")
    ? { ...answer, headers: toRecord(answer.headers) }
    : result;
}

export function toRecord(headers: unknown): Record<string, HeaderValue> {
  if (hasTag(headers, "Object")) return headers as Record<string, HeaderValue>;
  if (!hasTag(headers, "Headers")) {
    throw new TypeError("the handler's headers are not an object or a Headers; convert them first");
  }
  const cookies = (headers as Headers).getSetCookie();
  return {
    ...Object.fromEntries(headers as Headers),
    ...(cookies.length > 0 && { "set-cookie": cookies }),
  };
}

export function hasTag(value: unknown, tag: keyof typeof TAGS): boolean {
  return Object.prototype.toString.call(value) === TAGS[tag];
}
