import { expect, test } from "vitest";
import { ok } from "../../../../../src/common/base/result.ts";
import {
  endWhenRefused,
  refuseIfInactive,
  refuseWhileInactive,
} from "../../../../../src/directory/server/calls/abstention.ts";
import type { Abstention } from "../../../../../src/common/wire/api.ts";
import { type ApiServices, methodOf } from "../../../../../src/common/wire/api-services.ts";
import { reasonRow } from "../../../../../src/common/wire/errors.ts";
import { byMethod, methodRows } from "../../../../../src/common/wire/methods.ts";

type Loose = Record<string, Record<string, (request: unknown, context: object) => unknown>>;

const QUARANTINE: Abstention = { reason: "regressed", details: "it fell back: replace it" };

/** Services that answer their own name; their streams wait for the test after a first frame. */
function namedServices() {
  const services: Loose = {};
  const closed: string[] = [];
  const pending: (() => void)[] = [];
  for (const { service, method, row } of methodRows()) {
    const name = `${service}.${method}`;
    const stream = () => ({
      [Symbol.asyncIterator]: () => {
        let frames = 0;
        return {
          next: () =>
            new Promise((resolve) => {
              const frame = { done: false, value: ok(`${name} ${frames}`) };
              if (frames++ === 0) resolve(frame);
              else pending.push(() => resolve(frame));
            }),
          return: () => {
            closed.push(name);
            for (const release of pending.splice(0)) release();
            return Promise.resolve({ done: true, value: undefined });
          },
        };
      },
    });
    const unary = () => Promise.resolve(ok(name));
    (services[service] ??= {})[method] = row.kind === "unary" ? unary : stream;
  }
  return { services: services as unknown as ApiServices, closed, pending };
}

function gated(abstention: () => Abstention | undefined) {
  const named = namedServices();
  const services = byMethod<Loose>((rpc) => {
    const next = methodOf(named.services, rpc);
    return rpc.row.kind === "unary"
      ? refuseWhileInactive(next, rpc, { abstention })
      : endWhenRefused(next, () => refuseIfInactive({ abstention }));
  });
  return { ...named, services };
}

type Frames = AsyncIterator<{
  readonly ok: boolean;
  readonly error?: { readonly message: string };
}>;

function watch(services: Loose): Frames {
  const frames = services["directory"]?.["watch"]?.({}, {}) as AsyncIterable<never>;
  return frames[Symbol.asyncIterator]() as Frames;
}

const refusal = expect.objectContaining({
  reason: "TRANSIENT",
  message: expect.stringMatching(
    /is not an active member \(regressed\).*try another; details: it fell back/,
  ) as string,
  metadata: { cause: "regressed" },
}) as unknown;

test("a server that takes part answers everything as its services do", async () => {
  const { services } = gated(() => undefined);
  for (const { service, method, row } of methodRows()) {
    if (row.kind !== "unary" || method === "getStatus") continue;
    expect(await services[service]?.[method]?.({}, {})).toEqual(ok(`${service}.${method}`));
  }
  expect(await watch(services).next()).toMatchObject({ value: ok("directory.watch 0") });
});

test("a server that takes no part refuses all but its status, and sends clients elsewhere", async () => {
  const { services } = gated(() => QUARANTINE);
  for (const { service, method, row } of methodRows()) {
    if (row.kind !== "unary") continue;
    const answer = await services[service]?.[method]?.({}, {});
    if (method === "getStatus") expect(answer).toEqual(ok("cluster.getStatus"));
    else expect(answer).toEqual({ ok: false, error: refusal });
  }
  const frames = watch(services);
  expect(await frames.next()).toEqual({ done: false, value: { ok: false, error: refusal } });
  expect(await frames.next()).toMatchObject({ done: true });
  expect(reasonRow("TRANSIENT")).toMatchObject({ retry: "otherServer", outcome: "notApplied" });
});

test("a stream that was open ends with the refusal, and is closed behind it", async () => {
  const state: { abstention?: Abstention } = {};
  const { services, closed, pending } = gated(() => state.abstention);
  const frames = watch(services);
  await frames.next();
  const next = frames.next();
  await Promise.resolve();
  state.abstention = QUARANTINE;
  for (const release of pending.splice(0)) release();
  expect(await next).toEqual({ done: false, value: { ok: false, error: refusal } });
  expect(closed).toEqual(["directory.watch"]);
});

test("a stream that is closed while it waits closes what is behind it at once", async () => {
  const { services, closed } = gated(() => undefined);
  const frames = watch(services);
  await frames.next();
  const next = frames.next();
  await Promise.resolve();
  await frames.return?.();
  await next;
  expect(closed).toEqual(["directory.watch"]);
  expect(await frames.next()).toMatchObject({ done: true });
});

test("a quarantined server sends a caller that needs a current revision to another server", async () => {
  const { services } = gated(() => QUARANTINE);
  const answer = await services["cluster"]?.["getStatus"]?.({ linearizableGroup: 1 }, {});
  expect(answer).toEqual({ ok: false, error: refusal });
});
