// A stateless MCP server. Its one tool takes three seconds, and streams its progress meanwhile.
import { appendFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { McpServer } from "@modelcontextprotocol/sdk/server/mcp.js";
import { StreamableHTTPServerTransport } from "@modelcontextprotocol/sdk/server/streamableHttp.js";
import express from "express";
import { z } from "zod";

async function report({ title }, { _meta: { progressToken }, sendNotification }) {
  appendFileSync("runs.txt", `${title}\n`);
  for (const progress of [1, 2, 3]) {
    const params = { progressToken, progress };
    await sendNotification({ method: "notifications/progress", params });
    await delay(1_000);
  }
  return { content: [{ type: "text", text: `report ${title}` }] };
}

express()
  .post("/tenants/:tenant/mcp", async (request, response) => {
    const server = new McpServer({ name: "reports", version: "1.0.0" });
    server.registerTool("report", { inputSchema: { title: z.string() } }, report);
    const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: undefined });
    response.on("close", () => void server.close());
    await server.connect(transport);
    await transport.handleRequest(request, response);
  })
  .all("/tenants/:tenant/mcp", (_, response) => void response.sendStatus(405))
  .listen(Number(process.env.PORT), process.env.HOST);
