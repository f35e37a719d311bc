/**
 * Epochs that requests name and the guard does not know (law 16). The guard learns nothing from a
 * request: the directory is asked, by one linearizable look-up at a time for all who ask, and not
 * more often than every so many ms, whatever clients send.
 *
 * An answer counts for an epoch only if that was asked about before the look-up began: what the
 * directory does not know then it had never granted.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { type Bytes, bytesToHex } from "../../../common/base/bytes.ts";
import { spanContains } from "../../../common/base/span.ts";
import { asCoordinationError } from "../../client/errors.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { sleep, Waker } from "../../client/wait.ts";
import type { Descriptor } from "../../../common/wire/api.ts";
import type { GroupContext } from "../group/group-context.ts";

/** Between two look-ups; a client comes back after some 50 ms. */
const LOOKUP_INTERVAL_MS = 100;
const LOOKUP_DEADLINE_MS = 2_000;
/** Epochs that one look-up asks about; those beyond wait until they are asked about again. */
const QUESTIONS_MAX = 64;
/** What the directory has said is kept for so long: a later grant may make an epoch real. */
const ANSWER_MS = 2_000;
const ANSWERS_MAX = 256;

export interface Question {
  readonly keyspace: string;
  readonly key: Bytes;
  readonly epoch: Epoch;
}

interface Answer {
  readonly epoch: Epoch;
  readonly descriptor: Descriptor;
  readonly heardMs: number;
}

export type UnknownEpochsContext = Pick<
  GroupContext,
  "client" | "clock" | "timers" | "prng" | "stopped"
> & {
  /** What the directory has said of the key's range; the view may have yet to show it. */
  readonly onTold: (range: Descriptor, key: Bytes) => void;
};

export class UnknownEpochs {
  readonly #with: UnknownEpochsContext;
  readonly #waker = new Waker();
  #waiting = new Map<string, Question>();
  #underWay: ReadonlyMap<string, Question> = new Map();
  #answers: readonly Answer[] = [];

  constructor(context: UnknownEpochsContext) {
    this.#with = context;
  }

  /** The key's range as the directory has it since this epoch was asked about; else it is asked. */
  ask(question: Question): Descriptor | undefined {
    const { epoch, key, keyspace } = question;
    const oldestMs = this.#with.clock.nowMs() - ANSWER_MS;
    const answer = this.#answers.findLast(({ descriptor, ...one }) => {
      const isSame = one.epoch === epoch && descriptor.keyspace === keyspace;
      return isSame && one.heardMs >= oldestMs && spanContains(descriptor.span, key);
    });
    if (answer !== undefined) return answer.descriptor;
    const name = `${keyspace}/${epoch}/${bytesToHex(key)}`;
    if (this.#underWay.has(name) || this.#waiting.size >= QUESTIONS_MAX) return undefined;
    this.#waiting.set(name, question);
    this.#waker.wake();
    return undefined;
  }

  /** Runs until stopped. */
  async run(): Promise<void> {
    const { stopped, timers } = this.#with;
    const retry = new Retry(DELAYS.directory, this.#with, stopped);
    while (!stopped.aborted) {
      if (this.#waiting.size === 0) {
        await this.#waker.pause(timers, undefined, stopped);
        continue;
      }
      this.#underWay = this.#waiting;
      this.#waiting = new Map();
      const isAnswered = await this.#lookUpAll([...this.#underWay.values()]);
      this.#underWay = new Map();
      if (isAnswered) retry.reset();
      await sleep(timers, isAnswered ? LOOKUP_INTERVAL_MS : retry.nextMs(), stopped);
    }
  }

  /** False: something was not learnt; who still wants to know it asks again. */
  async #lookUpAll(questions: readonly Question[]): Promise<boolean> {
    let isAnswered = true;
    for (const keyspace of new Set(questions.map((one) => one.keyspace))) {
      const some = questions.filter((one) => one.keyspace === keyspace);
      if (!(await this.#lookUp(keyspace, some))) isAnswered = false;
    }
    return isAnswered;
  }

  async #lookUp(keyspace: string, questions: readonly Question[]): Promise<boolean> {
    const { client, stopped } = this.#with;
    const keys = questions.map(({ key }) => key);
    const limits = { deadlineMs: LOOKUP_DEADLINE_MS, signal: stopped };
    try {
      const answer = await client.directory.lookupBatch(
        { keyspace, keys, isPosition: true },
        limits,
      );
      if (stopped.aborted) return false;
      for (const [at, question] of questions.entries()) {
        const route = answer.routes[answer.routeOfKey[at] ?? -1];
        if (route !== undefined) this.#learn(question, route.descriptor);
      }
      return true;
    } catch (error) {
      asCoordinationError(error);
      return false;
    }
  }

  #learn(question: Question, descriptor: Descriptor): void {
    const heardMs = this.#with.clock.nowMs();
    const { epoch } = question;
    this.#answers = [...this.#answers, { epoch, descriptor, heardMs }].slice(-ANSWERS_MAX);
    this.#with.onTold(descriptor, question.key);
  }
}
