/**
 * Escaping for terminals and logs. Labels, reasons and file names come from users, and a control
 * character in one could forge a line, move the cursor or reorder what the reader sees. The escapes
 * are JSON's own, so escaping a JSON document does not change the values that it holds.
 */

/** C0 and C1 controls, DEL, the Unicode line and paragraph separators, and bidi controls. */
const CONTROL = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const NOT_PLAIN = /[^ -~\n\t]/;
const NOT_PLAIN_LINE = /[^ -~]/;
const SHORT_ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** The text as one line, with every control character escaped. */
export function printableLine(text: string): string {
  return NOT_PLAIN_LINE.test(text) ? text.replaceAll(CONTROL, escapeControl) : text;
}

/** The same for text that is laid out already: line feeds and tabs stay. */
export function printableLines(text: string): string {
  if (!NOT_PLAIN.test(text)) return text;
  return text.replaceAll(CONTROL, (control) =>
    control === "\n" || control === "\t" ? control : escapeControl(control),
  );
}

function escapeControl(control: string): string {
  return SHORT_ESCAPES[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
