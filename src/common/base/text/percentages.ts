// Shares of a whole as percentages, for the CLI and the web console. Percentages that are rounded
// one by one can add up to over 100, so they are rounded together.

/** Whole numbers that add up to 100. The parts with the largest remainders are rounded up. */
export function percentages(parts: readonly number[]): number[] {
  const whole = parts.reduce((sum, part) => sum + part, 0);
  if (whole === 0) return parts.map(() => 0);
  const floors = parts.map((part) => Math.floor((100 * part) / whole));
  const missing = 100 - floors.reduce((sum, floor) => sum + floor, 0);
  const roundedUp = parts
    .map((part, at) => ({ at, remainder: (100 * part) % whole }))
    .toSorted((a, b) => b.remainder - a.remainder)
    .slice(0, missing);
  return floors.map((floor, at) => floor + Number(roundedUp.some((one) => one.at === at)));
}

/** For the busiest parts of a load. Each rate is an estimate, so together they may exceed it. */
export function percentagesOfRate(rates: readonly number[], total: number): number[] {
  const rest = rates.reduce((left, rate) => left - rate, total);
  return percentages([...rates, Math.max(0, rest)]).slice(0, -1);
}
