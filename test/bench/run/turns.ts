/** Runs a scenario on several builds, a round of each in turn, so that they meet the same noise. */

import type { Answer, Worker } from "./worker.ts";

/** Each worker gets `timeoutMs` for its own turns. The answers are in the order of the workers. */
export async function runInTurns(
  workers: readonly Pick<Worker, "takeTurn">[],
  name: string,
  timeoutMs: number,
): Promise<Answer[]> {
  const answers: Answer[] = [];
  const queue = workers.map((worker, at) => ({ worker, at }));
  for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
    const answer = await next.worker.takeTurn(name, timeoutMs);
    if (answer !== "paused") answers[next.at] = answer;
    else queue.push(next);
  }
  return answers;
}
