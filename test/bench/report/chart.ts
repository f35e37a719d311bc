/**
 * The chart of docs/reference/performance.md: a bar for each comparison, on a logarithmic scale. It
 * paints its own background, so that it is legible even if the page's theme is not the system's.
 */

import { type Comparison, comparisonText, labelOf } from "./comparison.ts";

const WIDTH = 820;
const MARGIN = 20;
const TOP = 76;
const ROW_HEIGHT = 28;
const BARS = { left: 250, right: 590 };
const TITLE = "Cadastre beside etcd and bare Node, on the same machine";
const CSS = `
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
.title { font-size: 15px; font-weight: 600 } .tick { font-size: 12px; fill: #59636e }
.paper { fill: #fff } .grid { stroke: #d8dee4 } .level { stroke: #59636e }
.better { fill: #0969da } .worse { fill: #d4700a }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .tick { fill: #9198a1 }
  .paper { fill: #0d1117 } .grid { stroke: #2a313c } .level { stroke: #9198a1 }
  .better { fill: #4493f8 } .worse { fill: #f0883e }
}`;

export function chartOf(comparisons: readonly Comparison[]): string {
  const powers = comparisons.map(({ lead }) => Math.log2(lead));
  const [low, high] = [Math.floor(Math.min(-1, ...powers)), Math.ceil(Math.max(1, ...powers))];
  const xOf = (power: number): number =>
    Math.round(BARS.left + ((BARS.right - BARS.left) * (power - low)) / (high - low));
  const bottom = TOP + comparisons.length * ROW_HEIGHT;
  const step = Math.ceil((high - low) / 8);
  const grid = Array.from({ length: high - low + 1 }, (_, at) => low + at)
    .filter((power) => power % step === 0)
    .flatMap((power) => [
      `<path class="${power === 0 ? "level" : "grid"}" d="M${xOf(power)} ${TOP - 4}V${bottom}"/>`,
      tick(xOf(power), bottom + 18, "middle", `${2 ** Math.abs(power)} x`),
    ]);
  const bars = comparisons.flatMap((one, at) => {
    const y = TOP + at * ROW_HEIGHT;
    const outline = `M${xOf(0)} ${y + 5}H${xOf(Math.log2(one.lead))}v16H${xOf(0)}z`;
    return [
      `<text x="${MARGIN}" y="${y + 18}">${labelOf(one.row)}</text>`,
      `<path class="${one.lead < 1 ? "worse" : "better"}" d="${outline}"/>`,
      `<text x="${BARS.right + MARGIN}" y="${y + 18}">${comparisonText(one)}</text>`,
    ];
  });
  const size = `width="${WIDTH}" height="${bottom + 36}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} viewBox="0 0 ${WIDTH} ${bottom + 36}">`,
    `<title>${TITLE}</title>`,
    `<style>${CSS}</style>`,
    `<rect class="paper" ${size} rx="6"/>`,
    `<text class="title" x="${MARGIN}" y="30">${TITLE}</text>`,
    tick(xOf(0) - 10, TOP - 14, "end", "← Cadastre is worse"),
    tick(xOf(0) + 10, TOP - 14, "start", "Cadastre is better →"),
    ...grid,
    ...bars,
    "</svg>\n",
  ].join("\n");
}

function tick(x: number, y: number, anchor: string, text: string): string {
  return `<text class="tick" x="${x}" y="${y}" text-anchor="${anchor}">${text}</text>`;
}
