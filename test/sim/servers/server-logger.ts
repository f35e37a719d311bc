/** What simulated servers log: errors fail the run, the rest is for whoever reads a verbose one. */

import type { Logger } from "../../../src/directory/replica/ports.ts";
import type { SimServer } from "./sim-server.ts";
import type { Trace } from "../runner/trace.ts";

export function serverLogger(
  server: SimServer,
  trace: Trace,
  onBug: (error: unknown) => void,
): Logger {
  const tell = (event: string, fields?: Readonly<Record<string, unknown>>): void => {
    if (event === "spreadsLeaders") trace.count("leadersSpread");
    trace.note([], () => `server ${server.id} logs ${event} ${JSON.stringify(fields ?? {})}`);
  };
  return {
    debug: () => {},
    info: tell,
    warn: tell,
    error: (event, fields) => {
      if (event === "quarantined" && server.hitBy !== undefined) tell(event, fields);
      else onBug(new Error(`logged as an error: ${event} ${JSON.stringify(fields)}`));
    },
  };
}
