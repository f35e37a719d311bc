/**
 * Makes the calls of one client, which share what was measured of the servers' answers.
 */

import type { CallDependencies, CallOptions, CallSpec } from "./call.ts";
import { AnswerTimes } from "./answer-times.ts";
import type { Headed } from "./attempt.ts";
import { RunningCall } from "./running-call.ts";

export class Caller {
  readonly #with: CallDependencies;
  readonly #times: AnswerTimes;

  constructor(dependencies: CallDependencies) {
    this.#with = dependencies;
    this.#times = new AnswerTimes(dependencies.clock);
  }

  async call<Answer extends Headed>(spec: CallSpec<Answer>, options: CallOptions): Promise<Answer> {
    return new RunningCall(this.#with, this.#times, spec, options).run();
  }
}
