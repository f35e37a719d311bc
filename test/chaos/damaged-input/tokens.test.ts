// Tokens, tickets and cursors with valid checksums, and one field at an extreme. A server answers
// or refuses each. It would end if a call, an answer's encoding or a later log entry threw.
import { describe, expect, test } from "vitest";
import { base64ToBytes, bytesToBase64 } from "../../../src/common/base/base64.ts";
import { type Bytes, EMPTY_BYTES, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { byteString, decode, encode, struct, text, uint } from "../../../src/common/base/codec.ts";
import type { Result } from "../../../src/common/base/result.ts";
import type { Refusal, WatchRequest } from "../../../src/common/wire/api.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import type { MethodRow } from "../../../src/common/wire/rpc.ts";
import { type Beat, HEARTBEAT } from "../../../src/common/wire/streams/heartbeat.ts";
import * as resume from "../../../src/directory/fanout/tokens.ts";
import * as sealed from "../../../src/directory/server/features/heartbeat/token.ts";
import { CopyingRig } from "../../directory/server/heartbeat/copying-rig.ts";
import { beatOf, Rig, valueOf } from "../../directory/server/heartbeat/rig.ts";
import { LINEARIZABLE, listRequest } from "../../kit/virtual/calls.ts";
import { clientOf, routerOver } from "../../kit/virtual/clients.ts";
import { WAIT } from "../../kit/virtual/cluster.ts";
import { there } from "../../kit/there.ts";
import { extremesOf } from "./extremes.ts";

const PLACES = [
  ["holds the shard", 1],
  ["has no replica of the shard", 5],
] as const;

async function elsewhereIfFive(rig: Rig): Promise<void> {
  if (rig.ids.length < 5) return;
  await rig.answer(rig.move(1, [3, 4, 5]));
  await rig.settled();
}

/** Tries each extreme, and returns those that threw. `attempt` says whether the server took it. */
async function failuresOf<T>(value: T, attempt: (changed: T) => Promise<boolean>) {
  const [failures, outcomes] = [[] as string[], new Set<boolean>()];
  for (const [what, changed] of extremesOf(value)) {
    await attempt(changed).then(
      (isTaken) => outcomes.add(isTaken),
      (error: unknown) => failures.push(`${what}: ${String(error)}`),
    );
  }
  expect(outcomes, "some extremes must get past the decoder").toContain(true);
  return failures;
}

function isSent<Answer>(
  row: Pick<MethodRow<never, Answer>, "decodeAnswer" | "encodeAnswer">,
  result: Result<Answer, Refusal>,
): boolean {
  if (result.ok) valueOf(row.decodeAnswer(row.encodeAnswer(result.value)));
  else if (result.error.reason === "INTERNAL") throw new Error(result.error.message);
  return result.ok;
}

async function beat(rig: Rig, more: Partial<Beat>): Promise<boolean> {
  const sent = HEARTBEAT.decodeRequest(HEARTBEAT.encodeRequest(beatOf("a", more)));
  return sent.ok && isSent(HEARTBEAT, await rig.beatOnce(sent.value));
}

describe.each(PLACES)("at a server that %s", (_, count) => {
  test.each(["joining", "running", "stale"] as const)("the token of a %s node", async (state) => {
    const start = async () => {
      const rig = await Rig.start({ count });
      await elsewhereIfFive(rig);
      if (state === "joining") return { rig, token: valueOf(await rig.beatOnce({})).token };
      const node = await rig.owner("a", ["", "m"]);
      node.kill();
      return { rig, token: node.token };
    };
    let world = await start();
    const listing = { keyspaceId: 1, key: utf8ToBytes("h"), mustRepeat: false };
    const own = there(sealed.decodeToken(world.token));
    const cursors = own.cursors.map((one) => ({ ...one, view: { ...one.view, listing } }));
    const clockMs = state === "stale" ? 2 ** 48 : 5_000_000;
    const failures = await failuresOf({ ...own, cursors }, async (changed) => {
      const isTaken = await beat(world.rig, { token: sealed.encodeToken(changed), clockMs });
      // A changed sequence or nonce may have closed the session, as it would for a clone.
      if (!(await beat(world.rig, { token: world.token }))) world = await start();
      return isTaken;
    });
    expect(failures).toEqual([]);
  });

  const KINDS = {
    range: [sealed.decodeTicket, sealed.encodeTicket],
    copy: [sealed.decodeCopyTicket, sealed.encodeCopyTicket],
    drop: [sealed.decodeDropTicket, sealed.encodeDropTicket],
  } as Record<string, [(bytes: Bytes) => object | undefined, (ticket: never) => Bytes]>;

  test.each(Object.keys(KINDS))("the ticket of a %s", async (kind) => {
    const [read, write] = there(KINDS[kind]);
    let ticket: object | undefined;
    // The node stops just before it would report its order, so the ticket is current.
    const amend = (sent: Beat): Beat => {
      const held = isArmed ? sent.done.map(read).find(Boolean) : undefined;
      ticket ??= held;
      return ticket === undefined ? sent : { ...sent, done: [] };
    };
    let isArmed = false;
    const rig = await CopyingRig.withData({ leaseDurationMs: 600_000 }, { count, a: { amend } });
    await elsewhereIfFive(rig);
    await rig.joined("b");
    isArmed = true;
    if (kind === "range") {
      await rig.addKeyspace({ name: "second", leaseDurationMs: 600_000 });
      await rig.grant("g", "a", { keyspace: "second" });
    } else await rig.tryMove("g", "b");
    await rig.until(() => ticket !== undefined, 700_000);
    const node = there(rig.copiers.get("a")).heartbeat;
    node.kill();
    const failures = await failuresOf(there(ticket), async (changed) => {
      const [{ token }, bytes] = [node, write(changed as never)];
      const copies = [{ ticket: bytes, totalBytes: 1, copiedBytes: 1 }];
      const lists = [{ copies }, { done: [bytes, bytes] }, { refused: [bytes] }] as Partial<Beat>[];
      let isTaken = false;
      for (const list of lists) isTaken = (await beat(rig, { token, ...list })) || isTaken;
      return isTaken;
    });
    expect(failures).toEqual([]);
  });
});

describe.each(["one shard", "two shards", "a router"] as const)("with %s", (setting) => {
  async function start() {
    const rig = await Rig.start({ count: 3 });
    if (setting !== "one shard") await rig.split("demo", "m");
    await rig.owner("a", ["", "g", "t"]);
    await rig.owner("b");
    await rig.addKeyspace({ name: "second" });
    if (setting !== "a router") return { rig, services: rig.at() };
    const channel = (address: string) => ({ address, services: rig.at(), close: () => {} });
    const router = routerOver(clientOf(rig.clock, ["server:1"], channel), rig.clock);
    void router.shards.run();
    await rig.pass(2_000);
    return { rig, services: router.services };
  }

  test("a resume token", async () => {
    const { rig, services } = await start();
    const request: WatchRequest = {
      keyspace: "demo",
      span: { startKey: EMPTY_BYTES, endKey: undefined },
      nodeId: undefined,
      resumeToken: undefined,
      failIfCompacted: false,
      everyRevision: true,
      withAddresses: true,
      promptProgress: true,
      severalShards: true,
    };
    const watch = async (resumeToken: Bytes | undefined) => {
      const stop = new AbortController();
      const frames = services.directory.watch({ ...request, resumeToken }, stop);
      const read = async (): Promise<Bytes | undefined> => {
        for await (const frame of frames) {
          if (!isSent(METHODS.directory.watch, frame) || !frame.ok) return undefined;
          if ("resumeToken" in frame.value && frame.value.resumeToken)
            return frame.value.resumeToken;
        }
        return undefined;
      };
      const cancel = rig.clock.after(12_000, () => stop.abort());
      return rig.result(read()).finally(() => [cancel(), stop.abort()]);
    };
    const token = valueOf(resume.decodeToken(there(await watch(undefined))) as never);
    const attempt = async (changed: resume.WatchToken) =>
      (await watch(resume.encodeToken(changed))) !== undefined;
    expect(await failuresOf(token as resume.WatchToken, attempt)).toEqual([]);
  });

  test("a page token", async () => {
    const { rig, services } = await start();
    const page = async <Request, Answer>(
      row: MethodRow<Request, Answer>,
      call: (request: Request, context: typeof WAIT) => Promise<Result<Answer, Refusal>>,
      request: Request,
    ) => {
      const sent = row.decodeRequest(row.encodeRequest(request));
      return sent.ok && isSent(row, await rig.result(call(sent.value, WAIT)));
    };
    const { directory, keyspaces }: ApiServices = services;
    const first = await rig.answer(directory.listRanges(listRequest({ pageSize: 1 }), WAIT));
    const codec = struct({ revision: uint, query: uint, startKey: byteString });
    const token = valueOf(decode(codec, there(base64ToBytes(first.nextPageToken))) as never);
    const ranges = await failuresOf(token, async (changed) => {
      const pageToken = bytesToBase64(encode(codec, changed as never));
      const ask = (read: typeof LINEARIZABLE | { kind: "local" }) =>
        page(METHODS.directory.listRanges, directory.listRanges, listRequest({ pageToken, read }));
      return [await ask(LINEARIZABLE), await ask({ kind: "local" })].includes(true);
    });
    const names = await failuresOf("a", async (name) => {
      const request = { pageSize: 1, pageToken: bytesToBase64(encode(text, name)) };
      await page(METHODS.directory.listNodes, directory.listNodes, request);
      return page(METHODS.keyspaces.listKeyspaces, keyspaces.listKeyspaces, request);
    });
    const history = await failuresOf({ revision: 10, skipCount: 1 }, (changed) => {
      const pageToken = `${changed.revision}-${changed.skipCount}`;
      const request = { keyspace: "demo", key: utf8ToBytes("t"), pageSize: 1, pageToken };
      return page(METHODS.directory.getHistory, rig.at().directory.getHistory, request as never);
    });
    expect([...ranges, ...names, ...history]).toEqual([]);
  });
});
