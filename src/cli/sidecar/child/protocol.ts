/**
 * What a sidecar and its watchdog process agree on: variables, descriptors and messages.
 */

import type { ProcessId, TableKind } from "./process-table.ts";

/**
 * The variable that marks a service's processes. A mark is IDENTITY.PID.START of the sidecar. A
 * sidecar within another's service appends its own mark after a comma.
 */
export const SERVICE_MARKER = "CADASTRE_SERVICE";
/** Marks a watchdog and its subreaper, whose children are the service. Both end by themselves. */
export const WATCHDOG_MARKER = "CADASTRE_WATCHDOG";
/** The subreaper puts its process id here, if the kernel has made it one. */
export const REAPER_VARIABLE = "CADASTRE_REAPER";
/** Where the watchdog has the service's standard output and error. Its channel is descriptor 3. */
export const OUTPUT_FDS = [4, 5] as const;

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** The same for each start of one sidecar, so that it can kill what an earlier one has left. */
  readonly identity?: string;
}

/** What the system offers for finding processes. */
export interface Means {
  readonly table: TableKind;
  /** The path of the Perl that becomes the subreaper. */
  readonly perl: string | undefined;
}

export interface Survivor {
  readonly pid: number;
  readonly name: string;
  /** True: we may not signal it. False: SIGKILL has not ended it yet. */
  readonly isDenied: boolean;
}

export interface Calls {
  /** Resolves to the system's error code if the command cannot be run. */
  start(run: { command: Command; hasOneOutput: boolean }): Promise<ProcessId | string>;
  /** False: the port is known to be held by no process that the watchdog could kill. */
  ownsPort(port: number): Promise<boolean>;
  /** Resolves to false if some process still runs after the limit. */
  terminate(limitMs: number): Promise<boolean>;
  /** `leader` is the last command, which an earlier watchdog may have started. */
  kill(run: { leader: ProcessId | undefined }): Promise<readonly Survivor[]>;
}

export interface CallMessage {
  readonly id: number;
  readonly name: keyof Calls;
  readonly argument: unknown;
}

export type WatchdogMessage =
  | { readonly id: number; readonly result: unknown }
  | { readonly exited: string };
