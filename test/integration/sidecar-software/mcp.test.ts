// A stateless MCP server and the SDK's client: streamed answers finish, and no tool runs twice.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import path from "node:path";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import { expect } from "vitest";
import { scriptPath } from "../../kit/processes/builds.ts";
import { testChanges } from "./changes.ts";
import { Deployment } from "./deployment.ts";
import { flagsFor } from "./guide.ts";

const deployment = await Deployment.start({
  flags: flagsFor("An MCP server"),
  command: [process.execPath, scriptPath("sidecar-software/apps/reports.mjs")],
  nginxSettings: "proxy_http_version 1.1; proxy_buffering off;",
});
const clients = new Map<string, Client>();
const answered: string[] = [];

async function clientOf(tenant: string): Promise<Client> {
  const known = clients.get(tenant);
  if (known !== undefined) return known;
  const client = new Client({ name: "test", version: "1.0.0" });
  const url = new URL(`http://${deployment.nginx.address}/tenants/${tenant}/mcp`);
  await client.connect(new StreamableHTTPClientTransport(url));
  clients.set(tenant, client);
  return client;
}

testChanges(deployment, {
  pauseMs: 100,
  use: async (tenant) => {
    const [client, title, broken] = [await clientOf(tenant), randomUUID(), new AbortController()];
    // The SDK reports a broken stream only here, and lets the call wait for its timeout of 60 s.
    client.onerror = (error) => broken.abort(error);
    const steps: number[] = [];
    const { content } = await client.callTool({ name: "report", arguments: { title } }, undefined, {
      signal: broken.signal,
      onprogress: ({ progress }) => void steps.push(progress),
    });
    expect([steps, content]).toEqual([[1, 2, 3], [{ type: "text", text: `report ${title}` }]]);
    answered.push(title);
  },
  check: () => {
    const runs = readFileSync(path.join(deployment.folder, "runs.txt"), "utf8").split("\n");
    expect(runs).toEqual([...new Set(runs)]);
    expect(answered.filter((title) => !runs.includes(title))).toEqual([]);
  },
});
