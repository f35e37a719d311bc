// The contract of docs/reference/nodes.md, as one table of cases for every path.
import { expect, test } from "vitest";
import type { RouteError } from "../../../src/index.ts";
import { quietWindow, until } from "../../kit/processes/waiting.ts";
import { latch } from "../../kit/virtual/time.ts";
import { type Path, PATHS, type Request } from "./paths.ts";

const REFUSED = "409 EXPIRED_ID unknown";
const ALICE = { authorization: "Bearer alice", cookie: "a=1; b=2", "x-api-key": "one" };
const OTHERS = [{}, ...Object.keys(ALICE).map((name) => ({ ...ALICE, [name]: "other" }))];
/** A repeat has this long to start by mistake. A slow machine can only hide that, not fake it. */
const OVERLAP_MS = 150;

/** The application. The result of its nth run is "run n". */
class Shop {
  runs = 0;
  before: () => unknown = () => {};

  async work() {
    const run = ++this.runs;
    await this.before();
    return `run ${run}`;
  }

  /** Keeps the first request running while `meanwhile` starts others. Returns every answer. */
  async during(first: () => Promise<string>, meanwhile: () => Promise<string>[]) {
    const held = latch();
    this.before = () => held.opened;
    const answers = [first()];
    await until(() => this.runs > 0, "the first request runs");
    answers.push(...meanwhile());
    await quietWindow(OVERLAP_MS);
    const { runs } = this;
    held.open();
    expect(runs, "runs at the same time").toBe(1);
    return Promise.all(answers);
  }
}

type Case = (
  send: (request?: Partial<Request>) => Promise<string>,
  shop: Shop,
  path: Path,
) => Promise<void>;

const repeated = ({ keepsResults }: Path) => (keepsResults ? "run 1" : REFUSED);

/** The library throws a refusal that a proxy would answer. */
const refused = (error: RouteError) => `409 ${error.reason} ${error.outcome}`;

const CASES: Record<string, Case> = {
  "a later repeat": async (send, _, path) => {
    expect([await send(), await send()]).toEqual(["run 1", repeated(path)]);
  },

  "a repeat while the first attempt runs": async (send, shop, path) => {
    expect(await shop.during(send, () => [send()])).toEqual(["run 1", repeated(path)]);
  },

  "a repeat after the caller has given up on the first attempt": async (send, shop, path) => {
    const caller = new AbortController();
    const first = () => send({ signal: caller.signal }).catch(() => "gone");
    expect(await shop.during(first, () => (caller.abort(), [send()]))).toEqual([
      "gone",
      repeated(path),
    ]);
  },

  "a repeat after a failure": async (send, shop, path) => {
    shop.before = () => shop.runs === 1 && Promise.reject(new Error("out of stock"));
    expect(await send().catch(String)).toMatch(/^500|INTERNAL/);
    // Over gRPC the failure is an unknown outcome, and so the retry is a repeat.
    const mayRun = path.keepsResults && !path.name.includes("grpc");
    expect(await send().catch(refused)).toBe(mayRun ? "run 2" : REFUSED);
  },

  "another route, key or id is another operation": async (send, _, { keepsResults }) => {
    const requests = [{}, { route: "refund" as const }, { key: "pear" }, { id: "another" }];
    const answers = [];
    for (const request of [...requests, ...requests]) answers.push(await send(request));
    const runs = [1, 2, 3, 4].map((run) => `run ${run}`);
    expect(answers).toEqual([...runs, ...(keepsResults ? runs : runs.map(() => REFUSED))]);
  },

  "other credentials afterwards": async (send, _, path) => {
    await send();
    for (const headers of OTHERS) expect(await send({ headers }).catch(refused)).toBe(REFUSED);
    const reordered = Object.fromEntries(Object.entries(ALICE).toReversed());
    expect(await send({ headers: { accept: "text/plain", ...reordered } })).toBe(repeated(path));
  },

  "other credentials while the first attempt runs": async (send, shop) => {
    const answers = await shop.during(send, () =>
      OTHERS.map((headers) => send({ headers }).catch(refused)),
    );
    expect(answers).toEqual(["run 1", ...OTHERS.map(() => REFUSED)]);
  },

  "credentials after an anonymous caller": async (send) => {
    expect([await send({ headers: {} }), await send().catch(refused)]).toEqual(["run 1", REFUSED]);
  },

  "a repeat whose first attempt never arrived": async (send, _, { isRepeatable }) => {
    const answer = await send({ headers: { "cadastre-age": "20" } }).catch(refused);
    expect(answer).toBe(isRepeatable ? "run 1" : REFUSED);
  },

  "another body": async (send, _, path) => {
    const answers = [];
    for (const body of ["10", "99", "10"]) answers.push(await send({ body }).catch(refused));
    // A sidecar streams the body to its service.
    const second = path.name.includes("SQL") ? "run 1" : REFUSED;
    expect(answers).toEqual(["run 1", second, repeated(path)]);
  },
};

test.each(PATHS.map((path) => [path.name, path] as const))("%s", async (_, path) => {
  let shop = new Shop();
  const send = await path.start(() => shop.work());
  for (const [at, [name, run]] of Object.entries(CASES).entries()) {
    shop = new Shop();
    const usual = { id: `op-${at}`, key: "apple", route: "pay", headers: ALICE } as const;
    const failure = await run((request) => send({ ...usual, ...request }), shop, path).catch(
      String,
    );
    expect.soft(failure, name).toBeUndefined();
  }
});
