/** The fields of a JSON value and their types, so that outputs of two builds can be compared. */

/** Lines such as `.servers[].id: number`. A null tells only that its field exists. */
export function shapeOf(value: unknown, path = ""): string[] {
  if (value === null) return [path];
  if (typeof value !== "object") return [path, `${path}: ${typeof value}`];
  const fields = Array.isArray(value)
    ? value.flatMap((item) => shapeOf(item, `${path}[]`))
    : Object.entries(value).flatMap(([name, field]) => shapeOf(field, `${path}.${name}`));
  return [...new Set([path, ...fields])];
}

/** Of one JSON document, or of one on each line. */
export function shapeOfText(text: string): string[] {
  const documents = text.split(/^(?=[{[])/m).filter((part) => /^[{[]/.test(part));
  return [...new Set(documents.flatMap((part) => shapeOf(JSON.parse(part))))];
}
