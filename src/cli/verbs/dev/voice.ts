// What the launcher itself says: words for people, or with `--log json` records of the same form
// as the servers' log lines, so that a reader of the output can parse every line.
import type { TextSink } from "../../context.ts";

type Say = (event: string, words: string, fields?: Readonly<Record<string, unknown>>) => void;

export interface Voice {
  /** One line, or several for people that belong together. */
  readonly say: Say;
  /** As `say`, for a normal step of a start. */
  readonly note: Say;
  /** A line of a server, as it is. */
  pass(line: string): void;
  /**
   * For people, notes and the servers' lines are held back until this is called, so that the banner
   * comes first. A start that failed then shows them all, and any other only the warnings.
   */
  endStart(outcome: "failed" | "ready" | "stopped"): void;
}

/** The level follows a line's time and server. */
const WARNING = /^\S+ \S+ (WARN|ERROR|FATAL) /;

export function createVoice(sink: TextSink, format: "json" | "pretty"): Voice {
  const write = (line: string): void => sink.write(`${line}\n`);
  if (format === "pretty") return prettyVoice(write);
  const say: Say = (event, words, fields) => {
    const time = new Date().toISOString();
    write(JSON.stringify({ level: "info", time, server: "dev", event, msg: words, ...fields }));
  };
  return { say, note: say, pass: write, endStart: () => {} };
}

function prettyVoice(write: (line: string) => void): Voice {
  let held: string[] | undefined = [];
  let hasSaidWaiting = false;
  const pass = (line: string): void => void (held?.push(line) ?? write(line));
  return {
    say: (_event, words) => write(`cadastre: ${words}`),
    note(event, words) {
      // A slow start must not look like a hang. The reasons are normal, and would read as failures.
      if (event === "waiting" && held !== undefined && !hasSaidWaiting) {
        hasSaidWaiting = true;
        write("cadastre: waiting for servers to start");
      }
      pass(`cadastre: ${words}`);
    },
    pass,
    endStart(outcome) {
      for (const line of held ?? []) if (outcome === "failed" || WARNING.test(line)) write(line);
      held = undefined;
    },
  };
}
