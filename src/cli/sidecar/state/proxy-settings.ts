/**
 * Keeps a service's calls to its state URL away from an HTTP proxy (decision 0148). A proxy would
 * see the rows, and the sidecar would take the request for one that has changed nothing.
 */

import { splitAddress } from "../../../directory/server/config/schema.ts";
import { usageError } from "../../messages/failure.ts";
import { LOOPBACK } from "../child/ports.ts";
import { type ProcessId, systemTableKind, tableOf, textOf } from "../child/process-table.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const PROXY_VARIABLE = /^(?:http|all)_proxy$/i;
const JAVA_PROXY = /-D(?:http\.proxyHost|proxyHost|socksProxyHost)=\S/;
/** Java leaves loopback out of every proxy, unless one of these lists is given and empty. */
const JAVA_EMPTY_LIST = /-D(http\.nonProxyHosts|socksNonProxyHosts)(?:=|=""|='')?(?:\s|$)/;

/** The environment for a service that the sidecar starts. Other hosts keep their proxy. */
export function withLoopbackExempt(env: Environment): Environment {
  // On macOS, a `no_proxy` alone would make Python ignore the system's proxy.
  if (proxyVariableIn(env) === undefined) return env;
  // Clients differ in which of the two they prefer, and read the other only if that is missing.
  const lower = env["no_proxy"] || env["NO_PROXY"];
  const upper = env["NO_PROXY"] || env["no_proxy"];
  return { ...env, no_proxy: withLoopback(lower), NO_PROXY: withLoopback(upper) };
}

/** Looks at the settings with which the service was started, wherever they came from. */
export class ProxyCheck {
  readonly #table = tableOf(systemTableKind() === "proc" ? "proc" : "none");
  /** The processes that listen on the service's port. undefined: there has been no check yet. */
  #checked: readonly ProcessId[] | undefined;

  /**
   * The error with which the sidecar refuses the service, if it must. `assumed` stands for the
   * environment of a service whose processes are hidden, as in another container.
   */
  error(upstream: string, assumed: Environment): Error | undefined {
    const checked = this.#checked;
    const isAlive = ({ pid, start }: ProcessId): boolean => this.#table.startOf(pid) === start;
    // A search reads the open files of every process, so only a replaced service is searched for.
    if (checked !== undefined && (checked.length === 0 || checked.some(isAlive))) return undefined;
    const holdsPort = this.#table.holdersOf(splitAddress(upstream).port);
    const holders = (this.#table.list() ?? []).filter(({ pid }) => holdsPort(pid) === true);
    if (holders.length === 0 && checked !== undefined) return undefined;
    this.#checked = holders;
    if (holders.length === 0) return errorFor(assumed, "", "the service and the sidecar");
    const environmentOf = this.#table.environments();
    for (const { pid } of holders) {
      const commandLine = textOf(`/proc/${pid}/cmdline`).replaceAll("\0", " ");
      const error = errorFor(toEnvironment(environmentOf(pid)), commandLine, "the service");
      if (error !== undefined) return error;
    }
    return undefined;
  }
}

function errorFor(env: Environment, commandLine: string, who: string): Error | undefined {
  const effect = "would send the service's calls to its state URL to a proxy";
  const variable = proxyVariableIn(env);
  if (variable !== undefined && !exemptsLoopback(env["no_proxy"] ?? env["NO_PROXY"]))
    return usageError(`${variable} ${effect}`, `add ${LOOPBACK} to no_proxy for ${who}`);
  const options = [commandLine, ...Object.values(env)].join(" ");
  const emptyList = JAVA_PROXY.test(options) ? JAVA_EMPTY_LIST.exec(options)?.[1] : undefined;
  if (emptyList === undefined) return undefined;
  return usageError(`the empty -D${emptyList} ${effect}`, `set it to ${LOOPBACK} for ${who}`);
}

function proxyVariableIn(env: Environment): string | undefined {
  return Object.keys(env).find((name) => PROXY_VARIABLE.test(name) && Boolean(env[name]));
}

/** Not every client knows a network such as 127.0.0.0/8, or a star that is not alone. */
function exemptsLoopback(list = ""): boolean {
  return list === "*" || list.split(",").some((host) => host.trim() === LOOPBACK);
}

/** Ours goes first, because curl stops reading at a space that follows no comma. */
function withLoopback(list = ""): string {
  if (exemptsLoopback(list)) return list;
  return list === "" ? LOOPBACK : `${LOOPBACK},${list}`;
}

function toEnvironment(words: readonly string[]): Environment {
  const pairs = words.map((word) => /^([^=]+)=(.*)$/s.exec(word)?.slice(1) ?? []);
  return Object.fromEntries(pairs.filter((pair) => pair.length === 2)) as Environment;
}
