// The series that count connections without TLS, which servers, routers and sidecars share.
// An operator waits for them to come to rest before setting `tls.mode` to `require`.
import type { PlainCount } from "../../common/tls/plain-connections.ts";
import type { Sample, Series } from "./series.ts";

export interface PlainMetrics {
  /** By the name of the port. */
  readonly plain: ReadonlyMap<string, PlainCount>;
}

export const PLAIN_SERIES: readonly Series<PlainMetrics>[] = [
  {
    name: "cadastre_plain_connections_open",
    type: "gauge",
    help: "Open connections that a port has admitted without TLS.",
    samples: (metrics) => byPort(metrics, "open"),
  },
  {
    name: "cadastre_plain_connections_total",
    type: "counter",
    help: "Connections that a port has admitted without TLS.",
    samples: (metrics) => byPort(metrics, "total"),
  },
];

function byPort({ plain }: PlainMetrics, figure: keyof PlainCount): Sample[] {
  return Array.from(plain, ([port, count]) => ({ labels: { port }, value: count[figure] }));
}
