// A real Prometheus with the files of deploy/prometheus. Only the targets differ from the shipped
// configuration, and the scheme for processes that do not require TLS.
import { parse } from "yaml";
import { readPage } from "../../docs/pages.ts";
import type { Running } from "../../kit/processes/child.ts";
import { comesTrue, pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { tool } from "../deploy/stage.ts";
import type { Site } from "./site.ts";

const MONITOR = 108;
const CONFIG_FILE = "/etc/prometheus/prometheus.yml";
/** An alert that a change has made pending must end sooner than the shortest `for` would fire. */
const PENDING_MS_MAX = 45_000;
/**
 * A few slow syncs on a shared test machine keep the rule for slow disks pending for its window of
 * five minutes. That is half of its `for`, so no passing change can fire it.
 */
const PENDING = 'ALERTS{alertname!="CadastreSlowDisk"}';

export type Jobs = Readonly<Record<string, { targets: readonly string[]; hasTls: boolean }>>;

interface Sample {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

export class Monitor {
  readonly #site: Site;
  #process: Running | undefined;
  #config = "";
  #targets: readonly string[] = [];

  constructor(site: Site) {
    tool("prometheus", "--version");
    this.#site = site;
  }

  /** Starts Prometheus, or has it reload its configuration if the targets have changed. */
  async scrape(jobs: Jobs): Promise<void> {
    const site = this.#site;
    const shipped = site.translate(MONITOR, readPage("../deploy/prometheus/prometheus.yml"));
    const config = parse(shipped) as { scrape_configs: { job_name: string }[] };
    for (const job of config.scrape_configs) {
      const { hasTls, targets } = there(jobs[job.job_name]);
      if (hasTls) await site.tlsFiles(MONITOR, "reader", "reader");
      else Object.assign(job, { scheme: "http", tls_config: undefined });
      Object.assign(job, { static_configs: [{ targets }] });
    }
    if (JSON.stringify(config) === this.#config) return;
    this.#config = JSON.stringify(config);
    this.#targets = Object.values(jobs).flatMap(({ targets }) => targets);
    site.write(MONITOR, CONFIG_FILE, this.#config);
    if (this.#process !== undefined) return void this.#process.child.kill("SIGHUP");
    site.write(MONITOR, "/etc/prometheus/alerts.yml", readPage("../deploy/prometheus/alerts.yml"));
    const files = `--config.file ${CONFIG_FILE} --storage.tsdb.path /var/lib/prometheus`;
    const line = `${files} --web.listen-address 10.0.0.${MONITOR}:9090`;
    this.#process = site.start(MONITOR, ["prometheus"], line);
    await this.#process.says("Server is ready");
  }

  async query(query: string): Promise<Sample[]> {
    const { result } = await this.#get<{ result: Sample[] }>(
      `query?query=${encodeURIComponent(query)}`,
    );
    return result;
  }

  /**
   * The alerts that have ever fired, and the leases that the servers have seen expire. A drill is
   * shorter than most rules' `for`, so an alert that stays pending counts too.
   */
  async faults(): Promise<string[]> {
    await this.#untilCurrent();
    let pending: Sample[] = [];
    const isQuiet = async () => (pending = await this.query(PENDING)).length === 0;
    await comesTrue(isQuiet, PENDING_MS_MAX);
    const fired = await this.query('max_over_time(ALERTS{alertstate="firing"}[1h])');
    const expired = await this.query("max(max_over_time(cadastre_lease_expiries_total[1h])) > 0");
    return [
      ...[...pending, ...fired].map(({ metric: { alertname, alertstate, ...labels } }) => {
        return `${alertstate} alert: ${alertname} ${JSON.stringify(labels)}`;
      }),
      ...expired.map(({ value }) => `expired leases: ${value[1]}`),
    ];
  }

  /** Waits for a successful scrape of every target, and then for an evaluation of every rule. */
  async #untilCurrent(): Promise<void> {
    const fresh = `up == 1 and timestamp(up) > ${Date.now() / 1_000}`;
    const areScraped = async (): Promise<boolean> => {
      const scraped = new Set((await this.query(fresh)).map(({ metric }) => metric["instance"]));
      return this.#targets.every((target) => scraped.has(target));
    };
    await until(areScraped, "Prometheus scrapes every target", WAIT_MS);
    const scrapedAtMs = Date.now();
    const areEvaluated = async (): Promise<boolean> => {
      type Rule = Record<"health" | "lastEvaluation", string>;
      const { groups } = await this.#get<{ groups: { rules: Rule[] }[] }>("rules");
      const isNew = (rule: Rule) => Date.parse(rule.lastEvaluation) > scrapedAtMs;
      return groups.flatMap(({ rules }) => rules).every((one) => one.health === "ok" && isNew(one));
    };
    await until(areEvaluated, "Prometheus evaluates every rule", WAIT_MS);
  }

  async #get<Data>(route: string): Promise<Data> {
    await pace(200);
    const response = await fetch(`http://${this.#site.address(MONITOR, 9090)}/api/v1/${route}`);
    if (!response.ok) throw new Error(`Prometheus rejects ${route}: ${await response.text()}`);
    return ((await response.json()) as { data: Data }).data;
  }
}
