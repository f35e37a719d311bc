/**
 * The callers of a fleet's accounts. They go through the gateway, and through any sidecar or else
 * the library. Half of the orders have an operation id of the caller's own.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { RouteError, type Routes } from "../../../src/index.ts";
import type { Statement } from "../../kit/ledger/account.ts";
import { type Auditor, type Call, outcomeOf } from "../../kit/ledger/auditor.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import type { Fleet } from "./fleet.ts";

export const ACCOUNTS: readonly string[] = Array.from({ length: 8 }, (_, at) => `account-${at}`);
const CALLER_COUNT = 8;
const TIMEOUTS_MS = [50, 1_000, 3_000, 10_000, 25_000];

interface Sent {
  readonly key: string;
  readonly body?: string | undefined;
  readonly operationId?: string | undefined;
  readonly timeoutMs: number;
}

type Answer = { readonly operationId?: string | undefined } & (
  | { readonly failure: "unknown" | "not applied" }
  | { readonly failure?: undefined; readonly status: number; readonly body: string }
);

export class Callers {
  /** Half of all calls go to this account. */
  focus: string = there(ACCOUNTS[0]);
  readonly auditor: Auditor;
  readonly #fleet: Fleet;
  readonly #routes: Routes;
  readonly #prng: Prng;
  #isCalling = false;

  constructor(fleet: Fleet, routes: Routes, auditor: Auditor, prng: Prng) {
    this.#fleet = fleet;
    this.#routes = routes;
    this.auditor = auditor;
    this.#prng = prng;
  }

  /** Keeps calling while `work` runs, and rejects as soon as the auditor objects. */
  async during(work: () => Promise<void>): Promise<void> {
    this.#isCalling = true;
    const calling = Array.from({ length: CALLER_COUNT }, () => this.#keepCalling());
    const stop = (): void => void (this.#isCalling = false);
    await Promise.all([...calling, work().finally(stop)]).finally(stop);
  }

  /** One attempt through the gateway, which waits for as long as that does. */
  async send(call: Call): Promise<void> {
    const { key, order } = call;
    const sent = { key, body: JSON.stringify(order), operationId: order.id, timeoutMs: WAIT_MS };
    this.#settle(call, await this.#fetch(this.#fleet.gatewayPort, sent));
  }

  async insist(call: Call): Promise<void> {
    const isDone = (): Promise<boolean> =>
      this.send(call).then(() => typeof call.outcome === "number");
    await until(isDone, `${call.order.id} is acknowledged`, WAIT_MS);
  }

  /** Reads every account, until each has been read and `isDone` holds for it. */
  async readAll(isDone: (statement: Statement) => boolean = () => true): Promise<void> {
    const areDone = async (): Promise<boolean> => {
      const statements = await Promise.all(ACCOUNTS.map((key) => this.#read(key, WAIT_MS)));
      await pace(500);
      return statements.every((statement) => statement !== undefined && isDone(statement));
    };
    await until(areDone, "every account is at rest", 2 * WAIT_MS);
  }

  /** The last alarm may pay into an account that was read just before, so it reads once more. */
  async untilNoAlarms(): Promise<void> {
    await this.readAll(({ entries }) => entries.at(-1)?.alarm === undefined);
    await this.readAll();
  }

  async #keepCalling(): Promise<void> {
    const prng = this.#prng;
    while (this.#isCalling) {
      const key = prng.chance(0.5) ? this.focus : prng.pick(ACCOUNTS);
      await (prng.chance(0.15) ? this.#read(key, prng.pick(TIMEOUTS_MS)) : this.#order(key));
      await pace(prng.nextInteger(0, 300));
    }
  }

  async #order(key: string): Promise<void> {
    const prng = this.#prng;
    // A service's calls carry no chain, so a cycle of payments would only end by timing out.
    const call = this.auditor.draw(prng, key, ACCOUNTS.slice(ACCOUNTS.indexOf(key) + 1));
    const body = JSON.stringify(call.order);
    const send = this.#way();
    let operationId = prng.chance(0.5) ? call.order.id : undefined;
    do {
      const answer = await send({ key, body, operationId, timeoutMs: prng.pick(TIMEOUTS_MS) });
      this.#settle(call, answer);
      operationId ??= answer.operationId;
    } while (operationId !== undefined && prng.chance(call.outcome === "unknown" ? 0.7 : 0.15));
  }

  #settle(call: Call, answer: Answer): void {
    this.auditor.settle(call, answer.failure ?? outcomeOf(answer.status, answer.body));
  }

  async #read(key: string, timeoutMs: number): Promise<Statement | undefined> {
    const floor = this.auditor.floorOf(key);
    const answer = await this.#way()({ key, timeoutMs });
    // A service answers with 500 when its URL has ended under it.
    if (answer.failure !== undefined || answer.status === 500) return undefined;
    const statement = JSON.parse(answer.body) as Statement;
    this.auditor.observe(key, floor, statement);
    return statement;
  }

  /** An id belongs to its caller, so an order's repeats stay with the library or with proxies. */
  #way(): (sent: Sent) => Promise<Answer> {
    const { gatewayPort, members, site } = this.#fleet;
    const prng = this.#prng;
    const hasSidecars = site.sidecarFlags !== undefined;
    if (!hasSidecars && prng.chance(0.5)) return (sent) => this.#route(sent);
    return (sent) => {
      const isDirect = hasSidecars && prng.chance(0.6);
      return this.#fetch(isDirect ? prng.pick(members).port : gatewayPort, sent);
    };
  }

  async #route({ body, key, operationId, timeoutMs: deadlineMs }: Sent): Promise<Answer> {
    const write = body !== undefined && { method: "POST", body, operationId };
    try {
      const response = await this.#routes.request(key, { ...write, deadlineMs });
      return { status: response.status, body: response.body.toString() };
    } catch (error) {
      if (!(error instanceof RouteError)) throw error;
      return { failure: error.outcome === "notApplied" ? "not applied" : "unknown" };
    }
  }

  async #fetch(port: number, { body, key, operationId, timeoutMs }: Sent): Promise<Answer> {
    try {
      const response = await fetch(`http://127.0.0.1:${port}/accounts/${key}`, {
        ...(body !== undefined && { method: "POST", body }),
        headers: operationId === undefined ? {} : { "cadastre-operation": operationId },
        signal: AbortSignal.timeout(timeoutMs),
      });
      const { headers, status } = response;
      const text = await response.text();
      const outcome = headers.get("cadastre-outcome");
      const id = { operationId: headers.get("cadastre-operation") ?? undefined };
      if (outcome === null || status === 500) return { ...id, status, body: text };
      return { ...id, failure: outcome === "not-applied" ? "not applied" : "unknown" };
    } catch {
      return { failure: "unknown" };
    }
  }
}
