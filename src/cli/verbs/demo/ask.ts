// `cadastre demo put` and `demo get`: one request of a client that knows no more of the map than
// the directory tells it, or than it has kept in a file from its runs before.
import { randomUUID } from "node:crypto";
import path from "node:path";
import { type Bytes, bytesToUtf8, utf8ToBytes } from "../../../common/base/bytes.ts";
import { TIMER_MS_MAX } from "../../../common/base/time/long-timer.ts";
import { mapFile } from "../../../library/client/grpc/map-file.ts";
import type { RouteAttempt, RouteCache, Routed } from "../../../library/client/index.ts";
import { DemoClient, NodeStubs, storedKey } from "../../demo/client.ts";
import { positionOf } from "../../../common/keys/position.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { KeyValueStub } from "../../demo/wire.ts";
import { EXIT, reasonRow } from "../../../common/wire/errors.ts";
import type { CliContext, JsonValue } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { valueOfKind } from "../directory/options.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { type EitherKind, keyJson, keyText } from "../../render/keys.ts";
import { type Connection, type VerbWorld, withConnection } from "../../verb-world.ts";

export interface AskOptions {
  readonly key: EitherKind<Bytes>;
  readonly keyspace?: string | undefined;
  /** A file of routes; undefined: the directory is asked first. */
  readonly routes?: string | undefined;
}

export async function putValue(
  world: VerbWorld,
  context: CliContext,
  options: AskOptions & { readonly value: string },
): Promise<void> {
  await withClient(world, context, options, async (client, { key }) => {
    const answered = await client.put(key, utf8ToBytes(options.value));
    const { epoch, replayed } = answered.value;
    context.print({
      json: () => ({ ...answerJson(answered), epoch: String(epoch), replayed }),
      text: () => {
        const repeated = replayed ? ", at an earlier attempt" : "";
        return [
          ...failureLines(answered),
          `${answered.nodeId} stored it under epoch ${epoch}${repeated}`,
        ].join("\n");
      },
    });
  });
}

/**
 * Writes to a shared store as the key's owner would that was last known here: one that was frozen,
 * or has heard nothing, and believes that the range is still its own.
 */
export async function putAsOwner(
  world: VerbWorld,
  context: CliContext,
  options: AskOptions & { readonly value: string; readonly store: string },
): Promise<void> {
  await withClient(world, context, options, async (_, { keyspace, key, connection, cache }) => {
    const position = positionOf(keyspace.hashFunction, key);
    const asked = { keyspace: keyspace.name, key: position, isPosition: true };
    const route = cache.peek(key) ?? (await connection.client.directory.lookup(asked)).route;
    const { epoch, owner, span } = route.descriptor;
    const nodeId = owner?.nodeId ?? "nobody";
    const stub = new KeyValueStub(options.store);
    const operation = { clientId: `cli-${randomUUID()}`, sequence: 1 };
    const write = { operation, key: storedKey(key, position), value: utf8ToBytes(options.value) };
    const claim = { keyspace: keyspace.name, nodeId, epoch, span };
    const answer = await stub.put(claim, write, Math.min(context.options.timeoutMs, TIMER_MS_MAX));
    stub.close();
    if (!answer.ok) {
      const { message, reason } = answer.error.refusal;
      throw new CliError({
        message: `the store rejected ${nodeId}: ${message}`,
        exit: reasonRow(reason).exit,
        reason,
      });
    }
    context.print({
      json: () => ({ nodeId, epoch: String(epoch), replayed: answer.value.replayed }),
      text: () => `the store accepted it from ${nodeId} under epoch ${epoch}`,
    });
  });
}

export async function getValue(
  world: VerbWorld,
  context: CliContext,
  options: AskOptions,
): Promise<void> {
  await withClient(world, context, options, async (client, { keyspace, key }) => {
    const answered = await client.get(key);
    const value = answered.value;
    context.print({
      json: () => ({
        ...answerJson(answered),
        key: keyJson(key, keyKindOf(keyspace)),
        value: value === undefined ? null : keyJson(value, "range"),
      }),
      text: () => {
        const text =
          value === undefined ? "(no value)" : (bytesToUtf8(value) ?? keyText(value, "range"));
        return [...failureLines(answered), text].join("\n");
      },
    });
    if (value === undefined) context.setExitCode(EXIT.notFound);
  });
}

async function withClient(
  world: VerbWorld,
  context: CliContext,
  { key, keyspace, routes }: AskOptions,
  run: (
    client: DemoClient,
    asked: {
      readonly keyspace: KeyspaceRecord;
      readonly key: Bytes;
      readonly connection: Connection;
      readonly cache: RouteCache;
    },
  ) => Promise<void>,
): Promise<void> {
  const file = routes === undefined ? undefined : path.resolve(context.cwd, routes);
  await withConnection(world, context, async (connection, call) => {
    const found = await findKeyspace(connection.client, keyspace, call);
    const given = await resolveTidbForm(key, found, connection.client, call);
    const keyBytes = valueOfKind(given, keyKindOf(found), "KEY");
    const cache = await connection.client.routes({
      keyspace: found.name,
      watch: false,
      store: file === undefined ? undefined : mapFile(file),
      onEvent: (event) => {
        if ("message" in event) context.stderr.write(`cadastre: ${event.message}.\n`);
      },
    });
    const nodes = new NodeStubs();
    const clientId = `cli-${randomUUID()}`;
    const client = new DemoClient({ routes: cache, nodes, clientId, deadlineMs: call.deadlineMs });
    try {
      await run(client, { keyspace: found, key: keyBytes, connection, cache });
    } finally {
      nodes.close();
      await cache.close();
    }
  });
}

/** Only where nothing is hashed is a key a token. */
function keyKindOf({ hashFunction }: KeyspaceRecord): KeyspaceRecord["kind"] {
  return hashFunction === "given" ? "hash" : "range";
}

function failureLines({ failures }: Routed<unknown>): string[] {
  return failures.map(({ epoch, message, nodeId = "nobody", reason }) => {
    return `${nodeId}, asked under epoch ${epoch}: ${reason}: ${message}`;
  });
}

function answerJson({ failures, nodeId, route }: Routed<unknown>): Record<string, JsonValue> {
  return { nodeId, epoch: String(route.epoch), failures: failures.map(failureJson) };
}

export function failureJson(failure: RouteAttempt): JsonValue {
  const { address, elapsedMs, epoch, message, nodeId, reason } = failure;
  const mapping = { nodeId: nodeId ?? null, address, epoch: String(epoch) };
  return { ...mapping, reason, message, elapsedMs: Math.round(elapsedMs) };
}
