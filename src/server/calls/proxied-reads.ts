/**
 * Reads of groups that this server has no replica of: another server answers them, and the caller
 * does not notice. While servers are replaced, none may have all groups that a read needs but one.
 *
 * A watch is not handed on: it goes on for long, and its client finds the other server by itself.
 */

import { ROOT_GROUP, type ServerId } from "../../base/brands.ts";
import { ok, type Result } from "../../base/result.ts";
import type { Clock, ForwardCall, Forwarder } from "../../replica/ports.ts";
import type { Refusal } from "../../wire/api.ts";
import {
  type ApiServices,
  type CallContext,
  methodOf,
  type Unary,
} from "../../wire/api-services.ts";
import { reasonRow } from "../../wire/errors.ts";
import { byMethod, methodRows } from "../../wire/methods.ts";
import { ENTRY_PAYLOAD_BYTES_MAX } from "../../wire/peer/packed-entries.ts";
import { bytesToOutcome, outcomeToBytes } from "../../wire/proxied-read.ts";
import type { MethodRow } from "../../wire/rpc.ts";
import { countdown } from "../groups/cluster-groups.ts";
import { lacksReplica } from "./refusals.ts";
import { asOwn } from "../peers/holder-calls.ts";

/** One that does not answer must leave the caller time for others. */
const ATTEMPT_MS = 500;

export interface ProxyOptions {
  readonly forwarder: Forwarder;
  /** All other servers of the cluster, as far as they are known. */
  readonly others: () => readonly ServerId[];
  readonly clock: Clock;
  readonly self: ServerId;
}

type AnyUnary = Unary<unknown, unknown>;

interface Read {
  readonly row: MethodRow<unknown, unknown>;
  readonly run: AnyUnary;
}

export class ProxiedReads {
  readonly #options: ProxyOptions;
  /** By path. */
  readonly #reads = new Map<string, Read>();
  /** Who answered last stands first, who did not last. */
  #order: readonly ServerId[] = [];

  constructor(services: ApiServices, options: ProxyOptions) {
    this.#options = options;
    for (const named of methodRows()) {
      const { row, service } = named;
      if (row.kind !== "unary" || row.mutates || service === "cluster") continue;
      this.#reads.set(row.path, { row, run: methodOf(services, named) });
    }
  }

  /** The same services, but for the reads that another server must answer. */
  cover(services: ApiServices): ApiServices {
    return byMethod((named) => {
      const read = this.#reads.get(named.row.path);
      if (read === undefined) return methodOf(services, named);
      return (request: unknown, context: CallContext) => this.#run(read, request, context);
    });
  }

  /** Another server's, answered from what is here alone. undefined: there is no such read. */
  async answer({ command, method = "", timeoutMs }: ForwardCall): Promise<Uint8Array | undefined> {
    const read = this.#reads.get(method);
    const request = read?.row.decodeRequest(command);
    if (read === undefined || request?.ok !== true) return undefined;
    return outcomeToBytes(await read.run(request.value, { timeoutMs }), read.row);
  }

  async #run(
    { row, run }: Read,
    request: unknown,
    context: CallContext,
  ): Promise<Result<unknown, Refusal>> {
    const timed = countdown(this.#options, context);
    const own = await run(request, timed);
    if (own.ok || !lacksReplica(own.error)) return own;
    const command = row.encodeRequest(request);
    if (command.length > ENTRY_PAYLOAD_BYTES_MAX) return own;
    let answered: Result<unknown, Refusal> = own;
    for (const server of this.#candidates()) {
      const { timeoutMs } = timed;
      if (timeoutMs <= 0) break;
      const limits = { timeoutMs: Math.min(timeoutMs, ATTEMPT_MS) };
      const call = { group: ROOT_GROUP, command, method: row.path, ...limits };
      const answer = await this.#options.forwarder.forward(server, call);
      const outcome = answer.kind === "applied" ? bytesToOutcome(answer.result, row) : undefined;
      const isFinal = outcome !== undefined && (outcome.ok || !mayAskOther(outcome.error));
      this.#note(server, isFinal);
      if (outcome?.ok === true) return ok(asOwn(this.#options.self, outcome.value));
      if (isFinal) return outcome;
      if (outcome !== undefined && !lacksReplica(outcome.error)) answered = outcome;
    }
    return answered;
  }

  #candidates(): readonly ServerId[] {
    const others = this.#options.others();
    const known = this.#order.filter((server) => others.includes(server));
    return [...known, ...others.filter((server) => !known.includes(server))];
  }

  #note(server: ServerId, isAnswered: boolean): void {
    const rest = this.#candidates().filter((other) => other !== server);
    this.#order = isAnswered ? [server, ...rest] : [...rest, server];
  }
}

/** It has no replica, is behind, or hears no leader: the next one may do better. */
function mayAskOther({ reason }: Refusal): boolean {
  return reasonRow(reason).retry === "otherServer";
}
