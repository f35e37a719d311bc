/** The accounts of the state profile: their handlers on the nodes, and their callers. */

import { positionOf } from "../../../../src/common/keys/position.ts";
import {
  type Cadastre,
  type JoinOptions,
  RouteError,
  type Routes,
  type StateContext,
  type StorageNode,
} from "../../../../src/index.ts";
import { StateKeys } from "../../../../src/library/node/state/entries.ts";
import {
  fire,
  type Order,
  post,
  rowOf,
  type Statement,
  statementOf,
  type Tools,
} from "../../../kit/ledger/account.ts";
import { Auditor, type Call, type Outcome, outcomeOf } from "../../../kit/ledger/auditor.ts";
import { must } from "../../properties/must.ts";
import { MIN_IN_SYNC } from "../checks/properties.ts";
import { KEYSPACE } from "../layout.ts";
import { type DataWorld, inside, type NodeProcess } from "../world.ts";

const DEADLINES_MS = [30, 300, 1_000, 4_000, 10_000];

/**
 * The faults take a key for its position, and the operations hash it. So each name begins with the
 * same byte as its hash, and ranges are split only where that byte changes.
 */
export const ACCOUNTS: readonly string[] = ["1", "5", "B", "K", "U", "b", "m", "x"].map((first) => {
  for (let number = 0; ; number++) {
    const name = `${first}-${number}`;
    if (positionOf("xxh64", Buffer.from(name))[0] === first.charCodeAt(0)) return name;
  }
});

/** The program of every node. */
export async function startBranch(
  world: DataWorld,
  cadastre: Cadastre,
  options: JoinOptions,
  { clock, id, resources }: NodeProcess,
): Promise<StorageNode> {
  const routes = await cadastre.routes(KEYSPACE);
  const node = await cadastre.join({ ...options, keyspaces: [KEYSPACE] });
  const toolsOf = ({ keyspace, state }: StateContext): Tools => ({
    state,
    keyspace,
    nowMs: () => world.wallMsOf(id),
    // A slow handler outlasts a hand-over or a lease.
    pause: () => clock.passing(world.between(0, world.prng.chance(0.01) ? 4_000 : 10)),
    send: async (key, order) => {
      const sent = routes.request(key, { method: "POST", body: JSON.stringify(order) });
      const { status } = await inside(clock, sent);
      if (status !== 200) throw new Error(`the payment was answered with status ${status}`);
    },
  });
  node.alarm(async (context) => {
    world.events.detail(() => `the alarm of ${context.key} runs on ${id}`);
    const count = Number(await context.state.get("count"));
    world.pacer.check(() => checkCopied(world, context.key, count, "has its alarm run"));
    await fire(toolsOf(context));
  });
  const listener = node.http(async (context, { method }) => {
    const text = context.body.toString();
    world.events.detail(() => `handler of ${context.key} runs on ${id}: ${method} ${text}`);
    if (method === "GET") return { body: JSON.stringify(await statementOf(toolsOf(context))) };
    return await post(toolsOf(context), JSON.parse(text) as Order);
  });
  world.http.serve(`${id}:80`, (request, response) => {
    // The client closes idle connections in real time, which would make a seed unrepeatable.
    response.shouldKeepAlive = false;
    clock.enter(() => listener(request, response));
  });
  resources.push({ close: async () => world.http.close(`${id}:80`) });
  return node;
}

export class Customers {
  readonly auditor = new Auditor();
  readonly #world: DataWorld;
  readonly #routes: Routes;

  constructor(world: DataWorld, routes: Routes) {
    this.#world = world;
    this.#routes = routes;
  }

  /** Sends a new order, with an id of the library's or its own, and at times repeats it. */
  async order(key: string): Promise<void> {
    const world = this.#world;
    const { prng } = world;
    // Random call ids decide which call of a cycle is refused, so payments go only one way.
    const payees = ACCOUNTS.slice(ACCOUNTS.indexOf(key) + 1);
    const call = this.auditor.draw(prng, key, payees);
    const startMs = world.nowMs;
    const ownId = prng.chance(0.5) ? call.order.id : undefined;
    const operationId = (await this.#attempt(call, { operationId: ownId })) ?? ownId;
    while (operationId !== undefined && prng.chance(call.outcome === "unknown" ? 0.7 : 0.15)) {
      await world.pass(world.between(0, prng.pick([50, 5_000])));
      await this.#attempt(call, { operationId, operationAgeMs: Math.ceil(world.nowMs - startMs) });
    }
  }

  /** undefined: the read was not answered. */
  async read(key: string, deadlineMs?: number): Promise<Statement | undefined> {
    const floor = this.auditor.floorOf(key);
    const options = { deadlineMs: deadlineMs ?? this.#world.prng.pick(DEADLINES_MS) };
    const response = await this.#routes.request(key, options).catch(routeErrorOf);
    if (response instanceof RouteError) return undefined;
    if (response.status !== 200) throw new Error(`a read has the status ${response.status}`);
    const statement = JSON.parse(response.body.toString()) as Statement;
    this.#world.events.detail(() => `read of ${key} shows ${statement.count} entries`);
    this.auditor.observe(key, floor, statement);
    return statement;
  }

  /** Returns the id with which a failed attempt can be repeated. */
  async #attempt(
    call: Call,
    ids: Parameters<Routes["request"]>[1],
  ): Promise<RouteError["operationId"] | undefined> {
    const { events, prng } = this.#world;
    const body = JSON.stringify(call.order);
    const options = { ...ids, method: "POST", body, deadlineMs: prng.pick(DEADLINES_MS) };
    const response = await this.#routes.request(call.key, options).catch(routeErrorOf);
    const hasFailed = response instanceof RouteError;
    const outcome = hasFailed
      ? failureOf(response)
      : outcomeOf(response.status, response.body.toString());
    events.detail(() => `${call.order.id} of ${call.key}: ${outcome} ${hasFailed ? response : ""}`);
    if (typeof outcome === "number") checkCopied(this.#world, call.key, outcome, "is acknowledged");
    this.auditor.settle(call, outcome);
    return hasFailed ? response.operationId : undefined;
  }
}

/** Only a failover at the wrong moment would show this in a statement. */
function checkCopied(world: DataWorld, key: string, number: number, event: string): void {
  const keyBytes = Buffer.from(key);
  const keys = new StateKeys({ keyBytes, position: positionOf("xxh64", keyBytes) });
  const row = keys.row(rowOf(number));
  // The damaged disk may have lost the entry since it confirmed it.
  const holders = [...world.disks]
    .filter(([id, { store }]) => id === world.damagedId || store.get(KEYSPACE, row) !== undefined)
    .map(([id]) => id);
  const what = `entry ${number} of ${key} ${event}, and is only on ${holders.join()}`;
  must(holders.length >= 2, MIN_IN_SYNC, what);
}

function routeErrorOf(error: unknown): RouteError {
  if (error instanceof RouteError) return error;
  throw error;
}

function failureOf({ outcome }: RouteError): Outcome {
  return outcome === "notApplied" ? "not applied" : "unknown";
}
