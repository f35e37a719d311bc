/**
 * SQL as text: quoting a value, and finding the statements in a query.
 */

const LETTER = String.raw`a-z_\x80-\uffff`;
const DOLLAR_QUOTE = String.raw`\$(?:[${LETTER}][\d${LETTER}]*)?\$`;
const WORD = String.raw`[${LETTER}][$\d${LETTER}]*`;
/** A line comment, the opening of a block comment or of a quoted text, a word, or one character. */
const TOKEN = new RegExp(String.raw`--[^\n\r]*|/\*|e?'|${DOLLAR_QUOTE}|${WORD}|\S`, "gi");

export interface Statement {
  /** With its comments, and without its semicolon. */
  readonly text: string;
  /** Its tokens in lower case, separated by spaces. Of a quoted text, only the opening is left. */
  readonly words: string;
}

/** A message of several statements takes no parameters. This form does not depend on settings. */
export function literal(value: string | number | boolean): string {
  return `E'${String(value).replaceAll(/['\\]/g, "$&$&")}'`;
}

/** Joining the texts with semicolons gives `sql` again. */
export function splitStatements(sql: string): Statement[] {
  const statements: Statement[] = [];
  let words: string[] = [];
  let start = 0;
  let isInRoutine = false;
  TOKEN.lastIndex = 0;
  for (let match = TOKEN.exec(sql); match !== null; match = TOKEN.exec(sql)) {
    const [word, previous] = [match[0].toLowerCase(), words.at(-1)];
    TOKEN.lastIndex = endOfToken(sql, match[0], TOKEN.lastIndex);
    if (word.startsWith("--") || word === "/*") continue;
    // The semicolons and the END of a routine's body belong to its CREATE statement.
    if (word === "atomic" && previous === "begin" && words[0] === "create") isInRoutine = true;
    if (word === "end" && (previous === ";" || previous === "atomic")) isInRoutine = false;
    if (word === ";" && !isInRoutine) {
      statements.push({ text: sql.slice(start, match.index), words: words.join(" ") });
      [words, start] = [[], match.index + 1];
    } else words.push(word);
  }
  return [...statements, { text: sql.slice(start), words: words.join(" ") }];
}

/** Skips the rest of a block comment or of a quoted text, if `opening` begins one. */
function endOfToken(sql: string, opening: string, from: number): number {
  if (/^(?:['"]|\$.+)$/s.test(opening)) {
    const at = sql.indexOf(opening, from);
    return at < 0 ? sql.length : at + opening.length;
  }
  if (opening !== "/*" && opening.toLowerCase() !== "e'") return from;
  const marks = opening === "/*" ? /\/\*|\*\//g : /\\.|''|'/gs;
  marks.lastIndex = from;
  let depth = 1;
  for (const { 0: mark, index } of sql.matchAll(marks)) {
    if (mark === "/*") depth++;
    if ((mark === "*/" || mark === "'") && --depth === 0) return index + mark.length;
  }
  return sql.length;
}
