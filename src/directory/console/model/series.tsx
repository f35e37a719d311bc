// The points of one graph since the page was opened, in bounded memory. When the time outgrows the
// graph, neighbouring points are merged and keep their higher value, so no peak is lost.
// A line is never drawn across a time for which the value is unknown.

export const POINTS_MAX = 150;
/** Samples that are further apart are not joined. A hidden tab, for one, takes none. */
export const SILENCE_MS_MAX = 10_000;
const STEP_MS_MIN = 1_000;

export interface Point {
  /** All times count from the opening of the page. */
  readonly atMs: number;
  readonly value: number;
  /** The line breaks before this point. */
  readonly followsGap: boolean;
}

export interface Series {
  readonly points: readonly Point[];
  /** Each step of this length has at most one point. */
  readonly stepMs: number;
  readonly last: { readonly atMs: number; readonly value: number | undefined };
}

export const EMPTY_SERIES: Series = {
  points: [],
  stepMs: STEP_MS_MIN,
  last: { atMs: 0, value: undefined },
};

/** An undefined value is a gap. */
export function withSample(series: Series, atMs: number, value: number | undefined): Series {
  const last = { atMs, value };
  if (value === undefined) return { ...series, last };
  let { stepMs } = series;
  while (atMs >= POINTS_MAX * stepMs) stepMs *= 2;
  const followsGap = currentOf(series, atMs) === undefined;
  return { points: merged([...series.points, { atMs, value, followsGap }], stepMs), stepMs, last };
}

export function currentOf({ last }: Series, nowMs: number): number | undefined {
  return nowMs - last.atMs > SILENCE_MS_MAX ? undefined : last.value;
}

/** Divides the points into the runs that a line may join. */
export function runsOf({ points }: Series): Point[][] {
  const runs: Point[][] = [];
  for (const point of points) {
    if (point.followsGap) runs.push([]);
    runs.at(-1)?.push(point);
  }
  return runs;
}

function merged(points: readonly Point[], stepMs: number): Point[] {
  const kept: Point[] = [];
  for (const point of points) {
    const before = kept.at(-1);
    if (
      before === undefined ||
      Math.floor(before.atMs / stepMs) < Math.floor(point.atMs / stepMs)
    ) {
      kept.push(point);
    } else {
      kept[kept.length - 1] = {
        atMs: point.atMs,
        value: Math.max(before.value, point.value),
        followsGap: before.followsGap || point.followsGap,
      };
    }
  }
  return kept;
}
