// The changes that every piece of software goes through, one after another and under steady use.
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { delay, until } from "../../kit/processes/waiting.ts";
import { type Deployment, KEYS } from "./deployment.ts";

/**
 * How long clients may take to meet again. It is below the 30 s of y-websocket and the 45 s of
 * Socket.IO, after which a client gives up a silent connection by itself.
 */
export const PROMPT_MS = 25_000;
/** After a kill, a lease may have to end first. */
const RESUME_MS = PROMPT_MS + 10_000;

/** One use of a key, such as a write or an exchange of messages. It rejects if that fails. */
export type Use = (key: string) => Promise<void>;

/** Uses every key again and again. */
export class Users {
  readonly failures: string[] = [];
  /** When the latest successful use of each key began. */
  readonly #servedAtMs = new Map<string, number>();
  readonly #keys: readonly string[];
  #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(keys: readonly string[]) {
    this.#keys = keys;
  }

  start(use: Use, pauseMs: number): void {
    this.#loops = this.#keys.map(async (key) => {
      while (!this.#isStopped) {
        const startMs = performance.now();
        await use(key).then(
          () => this.#servedAtMs.set(key, startMs),
          (error: unknown) => this.failures.push(`${new Date().toJSON()} ${key}: ${String(error)}`),
        );
        await delay(2 * pauseMs * Math.random());
      }
    });
  }

  /** Waits for a successful use of every key that begins after now. */
  async untilServed(): Promise<void> {
    const nowMs = performance.now();
    const isServed = (key: string): boolean => (this.#servedAtMs.get(key) ?? 0) > nowMs;
    await until(() => this.#keys.every(isServed), "every key is served", RESUME_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }
}

export interface Scenario {
  readonly use: Use;
  /** The mean time between two uses of a key. */
  readonly pauseMs: number;
  /** Checks that nothing acknowledged is wrong. It runs after each change, while use goes on. */
  readonly check: () => Promise<void> | void;
}

/** Declares the tests. Each begins with the instances that the one before has left. */
export function testChanges(deployment: Deployment, { check, pauseMs, use }: Scenario): void {
  const users = new Users(KEYS);
  const takeFailures = (): string[] => [
    ...users.failures.splice(0),
    ...deployment.nginx.takeErrors(),
  ];
  const expectNoFailure = async (): Promise<void> => {
    await users.untilServed();
    expect(takeFailures()).toEqual([]);
    await check();
  };
  const expectRecovery = async (): Promise<void> => {
    await users.untilServed();
    takeFailures();
    await expectNoFailure();
  };

  beforeAll(async () => {
    users.start(use, pauseMs);
    await users.untilServed();
  });
  afterAll(() => users.stop());
  beforeEach(({ onTestFailed }) => {
    const { length } = deployment.log;
    onTestFailed(() => void process.stdout.write(deployment.log.slice(length)));
  });

  test("adding instances fails no request", async () => {
    await deployment.run("b");
    await deployment.run("c");
    await deployment.untilBalanced();
    await expectNoFailure();
  });

  test("a rolling restart fails no request", { timeout: 240_000 }, async () => {
    // The first instance comes last, so that keys return to the process that has served them all.
    for (const id of ["c", "b", "a"] as const) {
      await deployment.stop(id, "SIGTERM");
      await deployment.run(id);
    }
    await deployment.untilBalanced();
    await expectNoFailure();
  });

  test("a killed service is replaced, and its keys are served again", async () => {
    await deployment.killService(deployment.busiest());
    await expectRecovery();
  });

  test("a killed sidecar takes its service with it, and its keys are served again", async () => {
    await deployment.stop(deployment.busiest(), "SIGKILL");
    await expectRecovery();
  });
}
