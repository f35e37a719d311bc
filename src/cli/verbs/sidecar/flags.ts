// The flags that `cadastre sidecar` and `cadastre gateway` share, and the parsers of their values.
// The checks that involve several flags are in checks.ts.
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  CONNECTIONS_DEFAULT,
  DRAIN_MS,
  HEADER_TIMEOUT_MS,
  KEEP_ALIVE_MS,
} from "../../sidecar/limits.ts";
import { REPLICAS_MAX } from "../../../common/base/keyspace-settings.ts";
import type { MemoryKind } from "../../sidecar/memory/modes.ts";
import type { TlsMode } from "../../sidecar/port-tls.ts";
import { parseAddress, durationUpTo, parseWholeNumber } from "../../flags/arguments.ts";
import { parseName } from "../directory/options.ts";
import { parseSize } from "../move/sizes.ts";
import { addKeyFlags, type KeyFlags } from "./key-flags.ts";

const DURATION_MS_MAX = 24 * 3_600_000;
const PORT_MAX = 65_535;
const COUNT_MAX = 1_000_000;
const REPLAY_BYTES_MAX = 128 * 2 ** 20;

export interface FrontFlags extends KeyFlags {
  readonly keyspace: string;
  readonly listen: string;
  readonly listenTls?: TlsMode | "off";
  readonly http?: string;
  readonly allowedHosts?: string;
  readonly deadline?: number;
  readonly maxWaiting?: number;
  readonly maxReplay?: number;
  readonly repeatable?: boolean;
  readonly maxConnections: number;
  readonly headerTimeout: number;
  readonly keepAlive: number;
  readonly drain: number;
}

export interface SidecarFlags extends FrontFlags {
  readonly upstream?: string;
  readonly allowBypass?: boolean;
  readonly allowUncheckedProxy?: boolean;
  readonly memory?: MemoryKind;
  readonly keepMemory?: boolean;
  readonly advertise?: string;
  readonly dataDir?: string;
  readonly state?: boolean;
  readonly replicas?: number;
  readonly transferPort?: number;
  readonly healthPath?: string;
  readonly healthTimeout: number;
  readonly hooksPath?: string;
  readonly hookTimeout: number;
  readonly hookConcurrency?: number;
  readonly stopTimeout?: number;
  readonly maxInFlight?: number;
  readonly zone?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly capacity?: number;
}

export function addRoutingFlags(command: Command): Command {
  command
    .requiredOption("--keyspace <name>", "keyspace of the requests' keys", parseName)
    .requiredOption("--listen <host:port>", "address to listen on for requests", parseHttpAddress);
  return addKeyFlags(command);
}

export function addPortFlags(command: Command): Command {
  const tls = "TLS on --listen and --http (default: optional with --tls-cert, otherwise off)";
  return command
    .addOption(
      new Option("--listen-tls <mode>", tls).choices(["off", "optional", "required", "mutual"]),
    )
    .option(
      "--http <host:port>",
      "address for /livez, /readyz, /metrics and /v1/owner",
      parseAddress,
    )
    .option("--allowed-hosts <names>", "host names for --http, besides its own and localhost")
    .option("--deadline <duration>", "longest wait for a key's owner (default: 20s)", parseTimeMs)
    .option("--max-waiting <n>", "requests that may wait for one owner (default: 4096)", parseCount)
    .option("--max-replay <size>", "largest body that is sent again (default: 1MiB)", parseReplay)
    .option("--max-connections <n>", "connections to --listen", parseCount, CONNECTIONS_DEFAULT)
    .addOption(
      timeOption("--header-timeout", "time to send a request's headers", HEADER_TIMEOUT_MS),
    )
    .addOption(timeOption("--keep-alive", "how long an idle connection stays open", KEEP_ALIVE_MS))
    .addOption(timeOption("--drain", "how long a drain waits for running requests", DRAIN_MS));
}

export function timeOption(flag: string, meaning: string, defaultMs: number): Option {
  return new Option(`${flag} <duration>`, meaning)
    .argParser(parseTimeMs)
    .default(defaultMs, `${defaultMs / 1_000}s`);
}

export function parseCount(text: string): number {
  return parseWholeNumber(text, { min: 1, max: COUNT_MAX, what: "a number" });
}

export function parseReplicas(text: string): number {
  return parseWholeNumber(text, { min: 1, max: REPLICAS_MAX, what: "a number of copies" });
}

export function parsePort(text: string): number {
  return parseWholeNumber(text, { min: 1, max: PORT_MAX, what: "a port" });
}

export function parseHttpAddress(text: string): string {
  if (text.includes("://")) throw new InvalidArgumentError("Give host:port, without a scheme.");
  if (URL.canParse(`http://${parseAddress(text)}`) && !/[@?#\\]/.test(text)) return text;
  throw new InvalidArgumentError("Give host:port, with a host name or an IP address.");
}

export function parsePath(text: string): string {
  if (/^\/[!-~]{0,1023}$/.test(text)) return text;
  throw new InvalidArgumentError(
    "Give a path that begins with /, of up to 1024 visible ASCII characters.",
  );
}

export const parseTimeMs: (text: string) => number = durationUpTo(DURATION_MS_MAX);

function parseReplay(text: string): number {
  const bytes = parseSize(text);
  if (bytes >= 1 && bytes <= REPLAY_BYTES_MAX) return bytes;
  throw new InvalidArgumentError("Give a size from 1B to 128MiB.");
}
