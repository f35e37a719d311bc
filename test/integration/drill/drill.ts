// The drill of law 47: a cluster in use and under monitoring, on which an operator makes changes.
// No change may cost a lease, a request or an alert.
import { expect } from "vitest";
import { type Build, TODAY } from "../../kit/processes/builds.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { Applications, ROUTER } from "./applications.ts";
import { Monitor } from "./monitor.ts";
import { Servers } from "./servers.ts";
import { Site, type TlsStage } from "./site.ts";

/** The timeout only ends a drill that hangs. */
export const LONG = { timeout: 900_000 } as const;

export interface DrillOptions {
  readonly ids?: readonly number[];
  readonly tls?: TlsStage;
  readonly build?: Build;
}

export class Drill {
  readonly site: Site = new Site();
  readonly servers: Servers = new Servers(this.site);
  readonly monitor: Monitor = new Monitor(this.site);
  readonly applications: Applications;

  private constructor(build: Build, tls: TlsStage) {
    this.applications = new Applications(this.site, this.servers, build, tls);
  }

  /** Call it inside a test. Everything ends with that test. */
  static async start(options: DrillOptions = {}): Promise<Drill> {
    const { build = TODAY, ids = [1, 2, 3], tls = "off" } = options;
    const drill = new Drill(build, tls);
    await drill.change("the first start", async () => {
      if (tls !== "off") await drill.site.createCa("certs");
      drill.servers.plan(ids, { tls, binary: build.binary });
      await drill.servers.startAll();
      await drill.updateTargets();
      await drill.applications.start();
    });
    return drill;
  }

  /** Makes a change, lets it settle, and requires that it has cost nothing. */
  async change(what: string, steps: () => unknown): Promise<void> {
    process.stdout.write(`${new Date().toISOString()} ${what}\n`);
    await steps();
    await this.updateTargets();
    const health = async (): Promise<unknown> => {
      const { problems, verdict } = await this.servers.status();
      return verdict === "healthy" ? verdict : { verdict, problems };
    };
    await expect.poll(health, { timeout: WAIT_MS, interval: 500, message: what }).toBe("healthy");
    expect(await this.faults(), what).toEqual([]);
  }

  async faults(): Promise<string[]> {
    return [...(await this.monitor.faults()), ...(await this.applications.takeFaults())];
  }

  /** Gives Prometheus the present members, as the operator or a service discovery would. */
  updateTargets(): Promise<void> {
    const { applications, servers, site } = this;
    return this.monitor.scrape({
      cadastre: {
        targets: servers.members.map((server) => servers.httpAddress(server)),
        hasTls: servers.members.every(({ tls }) => dialsTls(tls)),
      },
      "cadastre-router": {
        targets: [site.address(ROUTER, 7702)],
        hasTls: dialsTls(applications.tls),
      },
    });
  }
}

function dialsTls(stage: TlsStage): boolean {
  return stage === "prefer" || stage === "require";
}
