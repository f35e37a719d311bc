// The `balance` benchmark's plot: for each workload, imbalance over time and the number of moves.

export interface Row {
  readonly workload: string;
  readonly results: readonly {
    readonly policy: string;
    /** The busiest node's load over the mean, for each second. */
    readonly levels: readonly number[];
    readonly moves: number;
  }[];
}

const COLORS = ["#0072b2", "#777777", "#d55e00"];
const [WIDTH, HEIGHT, LEVEL_MAX] = [440, 170, 5];

const yOf = (level: number): string =>
  (140 - (110 * (Math.min(level, LEVEL_MAX) - 1)) / (LEVEL_MAX - 1)).toFixed(1);

const text = (x: number, y: number | string, words: string, color = "#222222"): string =>
  `<text x="${x}" y="${y}" fill="${color}">${words}</text>`;

function panel({ results, workload }: Row, at: number): string {
  const grid = [1, 2, 3, 4, 5].map(
    (level) =>
      `<path d="M30 ${yOf(level)}h270" stroke="#e5e5e5"/>${text(16, yOf(level), `${level}`)}`,
  );
  const series = results.map(({ levels, moves, policy }, index) => {
    const color = COLORS[index];
    const points = levels.flatMap((level, second) =>
      second % 5 === 0 ? [`${(30 + (270 * second) / levels.length).toFixed(1)},${yOf(level)}`] : [],
    );
    const line = `<polyline points="${points.join(" ")}" fill="none" stroke="${color}"/>`;
    const y = 45 + 36 * index;
    return line + text(310, y, policy, color) + text(310, y + 14, `${moves} moves`, color);
  });
  const labels = [
    text(30, 16, `${workload}: max/mean load`),
    text(30, 156, "0"),
    text(268, 156, "15 min"),
  ];
  const place = `translate(${WIDTH * (at % 2)} ${HEIGHT * Math.floor(at / 2)})`;
  return `<g transform="${place}">${[...grid, ...series, ...labels].join("")}</g>`;
}

export function plot(rows: readonly Row[]): string {
  const box = `0 0 ${2 * WIDTH} ${HEIGHT * Math.ceil(rows.length / 2)}`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="${box}"`,
    'font-family="sans-serif" font-size="12">',
    '<rect width="100%" height="100%" fill="#ffffff"/>',
    ...rows.map(panel),
    "</svg>\n",
  ].join("\n");
}
