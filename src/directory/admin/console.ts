// Serves the web console's files from the build. They hold no data, so anyone may fetch them; the
// page then reads the JSON API with the visitor's own credential.
import { readFile } from "node:fs/promises";
import type { FastifyInstance } from "fastify";
import { PACKAGE_URL } from "../../common/package-root.ts";

const FOLDER = new URL("dist/directory/console/", PACKAGE_URL);

export const CONSOLE_ROUTES: Readonly<Record<string, readonly [file: string, type: string]>> = {
  "/": ["index.html", "text/html"],
  "/console.js": ["console.js", "text/javascript"],
  "/console.css": ["console.css", "text/css"],
  "/console.svg": ["console.svg", "image/svg+xml"],
};

const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cache-control": "no-cache",
};

export function addConsoleRoutes(app: FastifyInstance): void {
  for (const [route, [file, type]] of Object.entries(CONSOLE_ROUTES)) {
    app.get(route, async (_request, reply) => {
      const content = await readFile(new URL(file, FOLDER));
      return reply.headers(HEADERS).type(`${type}; charset=utf-8`).send(content);
    });
  }
}
