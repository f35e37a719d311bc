/**
 * The OpenAPI 3.1 document of the JSON API, derived from its routes.
 */

import { messageSchema, type Plain, scalarSchema } from "./proto-json.ts";
import { parametersOf } from "./query.ts";
import type { ApiRoute } from "./routes.ts";

const TEXT: Plain = { type: "string" };
const ERROR: Plain = {
  type: "object",
  properties: { error: { type: "object", properties: { reason: TEXT, message: TEXT } } },
};

export function openApiDocument(routes: readonly ApiRoute[], version: string): Plain {
  const schemas = new Map<string, Plain>([["Error", ERROR]]);
  const paths = routes.map((route) => [route.path, { get: operationOf(route, schemas) }]);
  return {
    openapi: "3.1.0",
    info: { title: "Cadastre", version },
    paths: Object.fromEntries(paths),
    // Without TLS no credential is needed.
    security: [{}, { certificate: [] }, { token: [] }],
    components: {
      schemas: Object.fromEntries(schemas),
      securitySchemes: {
        certificate: { type: "mutualTLS" },
        token: { type: "http", scheme: "bearer", bearerFormat: "JWT" },
      },
    },
  };
}

function operationOf(route: ApiRoute, schemas: Map<string, Plain>): Plain {
  const { row } = route;
  const isStream = row.kind !== "unary";
  const schema = messageSchema(route.answerType, schemas);
  return {
    operationId: route.method,
    tags: [route.service],
    description: `Calls ${row.path.slice(1)}. Needs the role ${row.role}.`,
    parameters: [...parametersOf(route.requestType)].map(([name, { field }]) => {
      const one = field.type === "TYPE_BYTES" ? TEXT : scalarSchema(field);
      return { name, in: "query", schema: field.isRepeated ? { type: "array", items: one } : one };
    }),
    responses: {
      200: {
        description: isStream ? "Server-sent events, each with one such message." : "The answer.",
        content: { [isStream ? "text/event-stream" : "application/json"]: { schema } },
      },
      default: {
        description: "The reason, and one line with the cause and the remedy.",
        content: { "application/json": { schema: { $ref: "#/components/schemas/Error" } } },
      },
    },
  };
}
