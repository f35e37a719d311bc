/**
 * Keeps a service's calls to its state URL away from an HTTP proxy (decision 0148). A proxy would
 * see the rows, and the sidecar would take the request for one that has changed nothing.
 */

import { splitAddress } from "../../../directory/server/config/schema.ts";
import { usageError } from "../../messages/failure.ts";
import { LOOPBACK } from "../child/ports.ts";
import {
  listenersOn,
  type ProcessId,
  systemTableKind,
  tableOf,
  textOf,
} from "../child/process-table.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const PROCESSES = tableOf("proc");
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

export interface ProxyCheckOptions {
  /** The service's environment as far as the sidecar knows it, which stands for a hidden one. */
  readonly env: Environment;
  /** The sidecar starts the service, with that environment. */
  readonly isChild: boolean;
  readonly allowUncheckedProxy?: boolean | undefined;
}

/** Looks at the settings with which the service was started, wherever they came from. */
export class ProxyCheck {
  readonly #hasProc: boolean;
  readonly #options: ProxyCheckOptions;
  /** The processes that listened on the service's port at the last search. */
  #checked: readonly ProcessId[] = [];
  /** The service is hidden, or has been refused. */
  #isFinal = false;
  #error: Error | undefined;

  constructor(options: ProxyCheckOptions, hasProc: boolean = systemTableKind() === "proc") {
    this.#hasProc = hasProc;
    this.#options = options;
  }

  /** The error with which the sidecar refuses the service, if it must. */
  error(upstream: string): Error | undefined {
    const isAlive = ({ pid, start }: ProcessId): boolean => PROCESSES.startOf(pid) === start;
    // A search reads the open files of every process, so only a replaced service is searched for.
    if (this.#isFinal || this.#checked.some(isAlive)) return this.#error;
    this.#error = this.#search(splitAddress(upstream).port);
    this.#isFinal ||= this.#error !== undefined;
    return this.#error;
  }

  #search(port: number): Error | undefined {
    const { isChild } = this.#options;
    const sockets = this.#hasProc ? listenersOn(port) : undefined;
    if (sockets === undefined) {
      this.#isFinal = true;
      return isChild ? this.#errorOfAssumed() : this.#errorIfUnseen();
    }
    if (sockets.size === 0) return undefined;
    const holdsPort = PROCESSES.holdersOf(port);
    const holders = (PROCESSES.list() ?? []).filter(({ pid }) => holdsPort(pid) === true);
    if (holders.length > 0) {
      this.#checked = holders;
      return holders.map(({ pid }) => this.#errorOf(pid)).find((error) => error !== undefined);
    }
    // A service that is just ending would pass for a hidden one.
    const hasEnded = sockets.isDisjointFrom(listenersOn(port) ?? sockets);
    if (hasEnded || (isChild && this.#checked.length > 0)) return undefined;
    this.#isFinal = true;
    return this.#errorIfUnseen();
  }

  #errorOf(pid: number): Error | undefined {
    const words = PROCESSES.environments()(pid);
    if (isOverwritten(words)) return this.#errorIfUnseen();
    const commandLine = textOf(`/proc/${pid}/cmdline`).replaceAll("\0", " ");
    return errorFor(toEnvironment(words), commandLine, "the service");
  }

  #errorOfAssumed(): Error | undefined {
    return errorFor(this.#options.env, "", "the service and the sidecar");
  }

  /** Even a child may have variables of its own, from a script or from `docker run`. */
  #errorIfUnseen(): Error | undefined {
    if (this.#options.allowUncheckedProxy === true) return this.#errorOfAssumed();
    return usageError(
      "the sidecar cannot see the service's variables, and an HTTP proxy in them would take " +
        "the calls to its state URL",
      `add ${LOOPBACK} to the service's no_proxy, and give --allow-unchecked-proxy`,
    );
  }
}

/** To set their process's title, nginx, Gunicorn and others write over the first environment. */
function isOverwritten(words: readonly string[]): boolean {
  return words.slice(0, -1).some((word) => !word.includes("=")) || Boolean(words.at(-1));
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
