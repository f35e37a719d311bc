/** How a seed of either simulation fails. */

/** A run that broke a promise; the message has what is needed to understand it. */
export class SeedFailure extends Error {
  override readonly name = "SeedFailure";
  readonly seed: number;
  /** In one line. */
  readonly what: string;
  /** What it had suffered until then. */
  readonly troubles: readonly string[];

  constructor({ seed, what, troubles }: Failure, message: string, cause: unknown) {
    super(message, { cause });
    this.seed = seed;
    this.what = what;
    this.troubles = troubles;
  }
}

export type Failure = Pick<SeedFailure, "seed" | "what" | "troubles">;
