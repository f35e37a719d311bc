/**
 * Counters on the nodes of node.mjs. Every increment answers with its count, so one that is lost or
 * applied twice leaves a repeat or a gap among the answers.
 */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import type { Routes } from "../../../src/index.ts";
import { start } from "../../kit/processes/child.ts";
import type { NodeProgram } from "../../kit/processes/nodes.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import type { Verbs } from "../../kit/processes/verbs.ts";
import { delay, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { KEYSPACE } from "../replicated/nodes.ts";

/** What record-data.ts wrote with release 0.3.0. */
export const COUNTERS_DATA: string = fileURLToPath(new URL("data", import.meta.url));
/** The same with release 0.4.0, which also has the keyspace `SOLE` and an export archive. */
export const COUNTERS_DATA_0_4: string = `${COUNTERS_DATA}-0.4.0`;
/** The same with release 0.5.0, which adds store ids and the token of a Heartbeat node. */
export const COUNTERS_DATA_0_5: string = `${COUNTERS_DATA}-0.5.0`;
/** The same with release 0.6.0, which adds lineages, and has a token of the second form. */
export const COUNTERS_DATA_0_6: string = `${COUNTERS_DATA}-0.6.0`;
/** The same with release 0.7.0, which adds a keyspace with state and alarms, and its archive. */
export const COUNTERS_DATA_0_7: string = `${COUNTERS_DATA}-0.7.0`;
/** The address is part of the data. On their own ports, these can be tested beside the others. */
export const BASE_PORT_0_5 = 9_600;
export const BASE_PORT_0_6 = 9_700;
export const BASE_PORT_0_7 = 9_500;
/** A keyspace of counters without replicas. Each node has the only copy of one range. */
export const SOLE = "sole";
export const COUNTER_KEYS: readonly string[] = Array.from({ length: 12 }, (_, at) => `k${at}`);
export const CREDENTIALS = { authorization: "Bearer counter", cookie: "user=counter" };

const PROGRAM = fileURLToPath(new URL("node.mjs", import.meta.url));
const PAUSE_MS = 100;

export interface Operation {
  readonly key: string;
  readonly operationId: string;
}

export interface Increment extends Operation {
  readonly count: number;
}

/** The acknowledged increments in an expected.json. */
export interface Recorded {
  readonly increments: readonly Increment[];
  /** Those of the keyspace `SOLE`. */
  readonly sole?: readonly Increment[];
  /** Those of the keyspace with state. */
  readonly visits?: readonly Increment[];
  /** In hex, the last token of a node on `Heartbeat`. */
  readonly token?: string;
}

/** Repeats the operation until it is acknowledged, and returns the number in its answer. */
export type Send = (method: string, operation: Operation, body?: string) => Promise<number>;

export function counterNode(...databaseUrl: [] | [string]): NodeProgram {
  return async ({ address, build, dataDir, endpoints, id }) => {
    const { port } = new URL(`http://${address}`);
    const words = [build.root, endpoints.join(), id, port, dataDir, ...databaseUrl];
    const node = start(PROGRAM, words);
    await node.says("listening");
    return node;
  };
}

export function newOperation(key: string): Operation {
  return { key, operationId: randomUUID() };
}

export function throughRoutes(routes: Routes): Send {
  return async (method, { key, operationId }, body) => {
    const request = { method, path: `/c/${key}`, headers: CREDENTIALS, body };
    return countIn(await routes.fetch(key, { ...request, operationId, deadlineMs: WAIT_MS }));
  };
}

/** Returns the URL to which a key is appended. */
export async function startGateway(verbs: Verbs): Promise<string> {
  const address = await freeAddress();
  verbs.spawn(`gateway --keyspace ${KEYSPACE} --key-path /c/:key --listen ${address}`);
  const isUp = () => fetch(`http://${address}`).then(Boolean, () => false);
  await until(isUp, "the gateway answers", WAIT_MS);
  return `http://${address}/c/`;
}

export function throughGateway(url: string): Send {
  return async (method, { key, operationId }, body) => {
    const headers = { ...CREDENTIALS, "cadastre-operation": operationId };
    for (const endMs = performance.now() + WAIT_MS; ; await delay(PAUSE_MS)) {
      const answer = await fetch(url + key, { method, headers, body: body ?? null });
      if (![502, 503].includes(answer.status) || performance.now() > endMs) return countIn(answer);
      await answer.arrayBuffer();
    }
  };
}

async function countIn(answer: Response): Promise<number> {
  const text = await answer.text();
  assert.equal(answer.status, 200, text);
  return Number(text);
}

export class Counters {
  readonly acknowledged: Increment[];
  readonly #writers: Promise<unknown>[] = [];
  readonly #failures: unknown[] = [];
  #isStopped = false;

  constructor(acknowledged: readonly Increment[] = []) {
    this.acknowledged = [...acknowledged];
  }

  async increment(send: Send, operation: Operation): Promise<Increment> {
    const increment = { ...operation, count: await send("POST", operation) };
    this.acknowledged.push(increment);
    return increment;
  }

  incrementEach(send: Send): Promise<Increment[]> {
    return Promise.all(COUNTER_KEYS.map((key) => this.increment(send, newOperation(key))));
  }

  /** Adds a caller for each counter, which increments it until `stop`. */
  startWriters(send: Send, pauseMs: number): void {
    const write = async (key: string): Promise<void> => {
      for (; !this.#isStopped; await delay(pauseMs)) await this.increment(send, newOperation(key));
    };
    for (const key of COUNTER_KEYS) {
      this.#writers.push(write(key).catch((error: unknown) => this.#failures.push(error)));
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#writers);
  }

  /** Stops the writers, and lists their failures and every counter that is not exact. */
  async faults(send: Send): Promise<string[]> {
    await this.stop();
    const faults = this.#failures.map(String);
    for (const key of COUNTER_KEYS) {
      const counts = this.acknowledged.filter((one) => one.key === key).map(({ count }) => count);
      const stored = await send("GET", newOperation(key));
      if (stored !== counts.length) faults.push(`${key} is ${stored} after ${counts.length} steps`);
      const wrong = counts.toSorted((a, b) => a - b).findIndex((count, at) => count !== at + 1);
      if (wrong >= 0) faults.push(`the answers of ${key} skip or repeat a count after ${wrong}`);
    }
    return faults;
  }
}

/** Sends the increments again, and returns them with the counts that the repeats were told. */
export function repeated(send: Send, increments: readonly Increment[]): Promise<Increment[]> {
  return Promise.all(increments.map(async (one) => ({ ...one, count: await send("POST", one) })));
}
