// A caller retries a POST under its id, at the same proxy, after the key has changed its owner.
import http from "node:http";
import { describe, expect, test } from "vitest";
import {
  EXACT_OUTCOMES_MAX,
  OUTCOMES_KEPT_MS,
  UnknownOutcomes,
} from "../../../../src/library/routes/unknown-outcomes.ts";
import { there } from "../../../kit/there.ts";
import { fleet, listen, open, OPTIONS, send } from "./fleet.ts";

const ENTRIES = [
  ["proxy", "gateway"],
  ["proxy", "a"],
  ["proxy", "b"],
  ["middleware", "gateway"],
  ["middleware", "a"],
  ["middleware", "b"],
] as const;
const REFUSED = { status: 409, headers: { "cadastre-outcome": "unknown" } };

function post(id: string | undefined, headers = {}): http.RequestOptions {
  return { method: "POST", headers: { ...headers, ...(id && { "cadastre-operation": id }) } };
}

describe.each(ENTRIES)("%s, entered at %s", (face, entry) => {
  /** Node a answers nothing by itself, and b answers at once. */
  async function start(repeatable = false) {
    const made = await fleet(face, (_, response, id) => id === "b" && response.end(), {
      repeatable,
    });
    const { b, seen, world } = made;
    const port =
      entry === "gateway"
        ? await listen(http.createServer(world.cadastre.gateway(OPTIONS)))
        : made[entry];
    const whenRunning = () => expect.poll(() => seen.length).toBe(1);
    const failOver = () => world.grant(b.node, "its owner hangs");
    return { failOver, port, seen, whenRunning, world };
  }

  test.each(["chosen", undefined])("a retry after 502 does not run (id: %s)", async (id) => {
    const { failOver, port, seen, whenRunning } = await start();
    const first = send(port, undefined, post(id));
    await whenRunning();
    await failOver();
    const { headers, status } = await first;
    expect(status).toBe(502);
    const told = String(headers["cadastre-operation"]);
    // Another caller's use of the id in between changes nothing.
    for (const more of [{}, { authorization: "other" }, {}])
      expect(await send(port, undefined, post(told, more))).toMatchObject(REFUSED);
    expect(seen).toHaveLength(1);
    expect((await send(port, undefined, post("new"))).status).toBe(200);
  });

  test("a repeatable service gets the retry, with its age", async () => {
    const { failOver, port, seen, whenRunning } = await start(true);
    const first = send(port, undefined, post("op"));
    await whenRunning();
    await failOver();
    await first;
    expect((await send(port, undefined, post("op"))).status).toBe(200);
    expect(Number(seen[1]?.request.headers["cadastre-age"])).toBeGreaterThan(0);
  });

  test.each([false, true])("nor does a retry after giving up (it ended: %s)", async (hasEnded) => {
    const { failOver, port, seen, whenRunning, world } = await start();
    const caller = new AbortController();
    const first = send(port, undefined, { ...post("op"), signal: caller.signal });
    await whenRunning();
    caller.abort();
    await expect(first).rejects.toThrow("aborted");
    await world.pass(1_000);
    if (hasEnded) there(seen[0]).response.end();
    await failOver();
    expect(await send(port, undefined, post("op"))).toMatchObject(REFUSED);
    expect(seen).toHaveLength(1);
  });

  test("a retry after a broken response does not run", async () => {
    const { failOver, port, seen, whenRunning } = await start();
    const first = open(port, undefined, post("op"));
    await whenRunning();
    there(seen[0]).response.write("begun");
    const broken = (await first).toArray().catch((error: unknown) => error);
    await failOver();
    expect(await broken).toBeInstanceOf(Error);
    expect(await send(port, undefined, post("op"))).toMatchObject(REFUSED);
    expect(seen).toHaveLength(1);
  });

  test("a retry that was sent beside the first attempt does not run", async () => {
    const { failOver, port, seen, whenRunning } = await start();
    const first = send(port, undefined, post("op"));
    await whenRunning();
    const arrived = new Promise((resolve) => port.server.once("request", resolve));
    const retry = send(port, undefined, post("op"));
    await arrived;
    await failOver();
    expect((await first).status).toBe(502);
    expect((await retry).headers["cadastre-outcome"]).toBe("unknown");
    expect(seen).toHaveLength(1);
  });
});

test("a flood of other ids makes no outcome known, and few new ids repeats", () => {
  let nowMs = 0;
  const outcomes = new UnknownOutcomes({ nowMs: () => nowMs });
  outcomes.remember("mine", 500);
  outcomes.remember("mine", 1);
  expect(outcomes.ageOf("mine")).toBe(500);
  for (let n = 0; n < EXACT_OUTCOMES_MAX + 10_000; n++) outcomes.remember(`other ${n}`, 1);
  nowMs += OUTCOMES_KEPT_MS;
  expect(outcomes.ageOf("mine")).toBe(OUTCOMES_KEPT_MS + 500);
  const fresh = Array.from({ length: 1_000 }, (_, n) => outcomes.ageOf(`new ${n}`));
  expect(new Set(fresh)).toEqual(new Set([0]));
  nowMs += OUTCOMES_KEPT_MS;
  expect(outcomes.ageOf("mine")).toBe(0);
});
