/**
 * The clients of the application profile, and their handler, which takes up to 30 s. Several calls
 * for one key may overlap. With local data, a write appends its operation's number to the key.
 */

import { bytesToUtf8, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import type { Signal } from "../../../../src/library/client/signals.ts";
import { limited } from "../../../../src/library/client/wait.ts";
import {
  failed,
  type ForwardTarget,
  namespaceOf,
  receiptOf,
  type Refusal,
  type RequestContext,
  type Result,
  type Routes,
} from "../../../../src/index.ts";
import { there } from "../../../kit/there.ts";
import { must } from "../../properties/must.ts";
import { KEYSPACE } from "../layout.ts";
import { inSyncOf } from "../checks/map-checks.ts";
import { COPIES_EQUAL, WRITES_KEPT } from "../checks/properties.ts";
import { rejectionOf } from "../rejection.ts";
import { type DataWorld, inside, type NodeProcess } from "../world.ts";
import type { Activities, Activity } from "./activities.ts";
import type { Habits } from "./application.ts";

/** A node does not keep the result of a quicker read, so a repeat that comes later reads again. */
const SLOW_READ_MS = 500;

type Answer = Result<string, Refusal | Signal>;

export interface Call {
  readonly key: string;
  readonly handlerMs: number;
  readonly deadlineMs: number;
  readonly readOnly: boolean;
  readonly serial: boolean;
}

interface Operation extends Call {
  readonly sequence: number;
}

export class Callers {
  readonly #world: DataWorld;
  readonly #routes: Routes;
  readonly #activities: Activities;
  readonly #isLocal: boolean;
  readonly #acknowledged: Operation[] = [];
  readonly #written = new Set<string>();
  #namespace = "";
  #count = 0;

  constructor(world: DataWorld, habits: Habits, activities: Activities, routes: Routes) {
    this.#world = world;
    this.#routes = routes;
    this.#activities = activities;
    this.#isLocal = habits.data === "local";
  }

  /** Resolves with the error if the call was not answered. */
  call(call: Call): Promise<Error | undefined> {
    return rejectionOf(this.#route({ ...call, sequence: ++this.#count }));
  }

  /** A handler that outlasts a hand-over writes to a store that may be a replica by then. */
  checkCopies(): void {
    for (const key of this.#written) {
      const ids = inSyncOf(there(this.#world.map.rangeOf(KEYSPACE, key)));
      const values = ids.map((id) => this.#valueOn(id, key));
      const what = `key ${key} on ${ids.join()} is ${JSON.stringify(values)}`;
      must(new Set(values).size === 1, COPIES_EQUAL, what);
    }
  }

  #valueOn(id: string, key: string): string {
    const stored = this.#world.diskOf(id).store.get(this.#namespace, utf8ToBytes(key));
    return (stored && bytesToUtf8(stored)) ?? "";
  }

  async #route(operation: Operation): Promise<void> {
    const { deadlineMs, key, readOnly, sequence } = operation;
    const earlier = this.#acknowledged.filter((one) => one.key === key);
    const options = { deadlineMs, operationId: { clientId: "app", sequence } };
    const { value } = await this.#routes.withOwner(key, (to) => this.#send(to, operation), options);
    if (!this.#isLocal) return;
    const marks = value.split(",").map(Number);
    const lost = earlier.find((one) => !marks.includes(one.sequence));
    must(lost === undefined, WRITES_KEPT, `key ${key} is "${value}", without ${lost?.sequence}`);
    must(new Set(marks).size === marks.length, WRITES_KEPT, `key ${key} repeats a write: ${value}`);
    if (!readOnly) this.#acknowledged.push(operation);
  }

  async #send(to: ForwardTarget, operation: Operation): Promise<Answer> {
    const { cluster, events, pacer } = this.#world;
    let answer = silence("UNCERTAIN");
    const delivery = this.#deliver(to, operation).then((came) => (answer = came), pacer.fail);
    await limited(delivery, cluster.clock, to.timeoutMs);
    const { key, sequence } = operation;
    events.detail(
      () =>
        `request ${sequence} of ${key} at ${to.nodeId}: ${JSON.stringify(answer).slice(0, 200)}`,
    );
    return answer;
  }

  async #deliver(
    { claim, nodeId, timeoutMs }: ForwardTarget,
    operation: Operation,
  ): Promise<Answer> {
    const world = this.#world;
    await world.pass(1);
    const process = world.processes.get(nodeId);
    if (process?.node === undefined) return silence("TRANSIENT");
    const { clock, node } = process;
    await inside(clock, Promise.resolve());
    const answer = await node.run(claim, (context) => this.#handle(process, context, operation), {
      timeoutMs,
      readOnly: operation.readOnly,
      serial: operation.serial,
      // Without local data, the handler has no effect.
      repeatable: !this.#isLocal,
      forward: (to) => inside(clock, this.#send(to, operation)),
    });
    await world.pass(1);
    return answer;
  }

  /** Like many real handlers, it ignores its signal and writes even if the lease is long gone. */
  async #handle(
    process: NodeProcess,
    context: RequestContext,
    { handlerMs, key, readOnly, sequence, serial }: Operation,
  ): Promise<string> {
    const world = this.#world;
    const keys = [`${KEYSPACE}/${key}`];
    const run: Activity = { process, keys, signal: context.signal, startMs: world.nowMs };
    const kind = `${serial ? "serial " : ""}${readOnly ? "read" : "write"} of ${handlerMs} ms`;
    world.events.detail(() => `handler ${sequence} of ${keys.join()} on ${process.id}: ${kind}`);
    const once = readOnly && handlerMs < SLOW_READ_MS ? undefined : sequence;
    world.pacer.check(() => this.#activities.handler(run, once, serial));
    await process.clock.passing(handlerMs);
    run.endMs = world.nowMs;
    if (!this.#isLocal) return "";
    const namespace = namespaceOf(context);
    this.#namespace = namespace;
    const found = this.#valueOn(process.id, key);
    if (readOnly) return found;
    const value = `${found}${sequence},`;
    // No later run overwrites the second entry, so a write that reaches only some copies shows.
    const keysWritten = [key, `${key}-${sequence}-${process.id}`];
    const entries = keysWritten.map((one) => ({
      key: utf8ToBytes(one),
      value: utf8ToBytes(value),
    }));
    for (const one of keysWritten) this.#written.add(one);
    process.disk.write({ namespace, entries, receipt: receiptOf(context, value) });
    return value;
  }
}

function silence(reason: "TRANSIENT" | "UNCERTAIN"): Answer {
  return failed({ refusal: localRefusal(reason, "no answer"), isAnswered: false });
}
