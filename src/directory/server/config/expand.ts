// What a shell would expand: `$NAME`, `${NAME}` and `${NAME:-default}` in the values of the file,
// and `~` at the start of a path. Values are expanded after parsing, so a variable can neither add
// keys nor break the syntax, and one that is named in a comment need not be set.
import { failed, ok, type Result } from "../../../common/base/result.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

const REFERENCE = /\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?::-([^{}]*))?\}|\{)/g;
/** Private-use characters that stand for the braces of a reference while YAML is parsed. */
const [OPEN, CLOSE] = ["\ue000", "\ue001"];
const HIDDEN = new RegExp(`\\$${OPEN}([^${OPEN}${CLOSE}]*)${CLOSE}`, "g");

/** Hides the braces of references, which YAML would take for its own in `{id: ${ID}}`. */
export function hideBraces(yaml: string): string {
  return yaml.replaceAll(
    /\$\{(\w+(?::-[^{}\n]*)?)\}/g,
    (_all, inner: string) => `$${OPEN}${inner}${CLOSE}`,
  );
}

export function restoreBraces(text: string): string {
  return text.replaceAll(HIDDEN, (_all, inner: string) => `\${${inner}}`);
}

/** An empty variable counts as not set. `$$` stands for one dollar sign. */
export function expandVariables(text: string, env: Environment): Result<string, string> {
  let problem: string | undefined;
  const expanded = text.replaceAll(
    REFERENCE,
    (all, bare: string | undefined, braced: string | undefined, fallback: string | undefined) => {
      if (all === "$$") return "$";
      const name = bare ?? braced;
      if (name === undefined) {
        problem ??= "write a variable as ${NAME} or ${NAME:-default}, and a dollar sign as $$";
        return all;
      }
      const value = variableOf(env, name) ?? fallback;
      if (value === undefined) {
        problem ??= `the variable ${name} is not set; set it, or write $$ for a dollar sign`;
      }
      return value ?? all;
    },
  );
  return problem === undefined ? ok(expanded) : failed(problem);
}

export function expandHome(path: string, env: Environment): Result<string, string> {
  if (!path.startsWith("~")) return ok(path);
  if (path !== "~" && !path.startsWith("~/")) {
    return failed("only ~/ is expanded; write the full path, or ./~name for a folder of that name");
  }
  const home = variableOf(env, "HOME");
  if (home === undefined)
    return failed("~ needs the variable HOME; set it, or write the full path");
  return ok(home + path.slice(1));
}

/** Without the carriage return that an environment file with CRLF line ends leaves behind. */
export function variableOf(env: Environment, name: string): string | undefined {
  const value = Object.hasOwn(env, name) ? env[name]?.replace(/\r$/, "") : undefined;
  // An empty variable is how Compose and systemd units spell "not set".
  return value === "" ? undefined : value;
}
