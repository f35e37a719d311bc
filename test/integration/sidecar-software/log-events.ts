// Reads the log that a sidecar writes with `-o json`.

export interface LogEvent {
  readonly event: string;
  readonly level: string;
  readonly time: string;
  readonly servicePid?: number;
  readonly ranges?: string;
  readonly spans?: string;
}

/** Leaves out what the service has printed, and a line that has not ended yet. */
export function eventsOf(output: string, name: string): LogEvent[] {
  const lines = output.match(/^\{.*\}(?=\n)/gm) ?? [];
  return lines.map((line) => JSON.parse(line) as LogEvent).filter(({ event }) => event === name);
}
