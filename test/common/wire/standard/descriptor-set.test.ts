// Whether the bytes of descriptors are right is judged with protoc (test/integration/foreign).
import descriptor from "protobufjs/ext/descriptor/index.js";
import { expect, test } from "vitest";
import { methodRows } from "../../../../src/common/wire/methods.ts";
import { DescriptorSet } from "../../../../src/common/wire/standard/descriptor-set.ts";

const set = new DescriptorSet();

function nameOf(bytes: Uint8Array): unknown {
  return descriptor.FileDescriptorProto.decode(bytes).toJSON()["name"];
}

test("a file comes first and then all that it imports, directly or not, each once", () => {
  expect(set.withImports("cadastre/admin/v1/cluster.proto")?.map(nameOf)).toEqual([
    "cadastre/admin/v1/cluster.proto",
    "cadastre/admin/v1/backup.proto",
    "cadastre/v1/common.proto",
  ]);
  expect(set.withImports("cadastre/v1/common")).toBeUndefined();
});

test("a symbol is all that has a full name: messages, fields, oneofs, enums, values, services, methods", () => {
  const messages = ["HealthCheckResponse", "HealthListResponse.StatusesEntry"];
  const declared = [
    ...messages,
    "HealthCheckResponse.status",
    "HealthListResponse.StatusesEntry.value",
    "HealthCheckResponse.ServingStatus",
    "HealthCheckResponse.SERVING",
    "HealthCheckResponse.ServingStatus.SERVING",
    "Health",
    "Health.Check",
  ];
  for (const name of declared) {
    expect(set.fileOfSymbol(`grpc.health.v1.${name}`), name).toBe("grpc/health/v1/health.proto");
  }
  expect(declared.filter((name) => set.isMessage(`grpc.health.v1.${name}`))).toEqual(messages);
  expect(set.fileOfSymbol("cadastre.v1.WatchFrame.frame")).toBe("cadastre/v1/directory.proto");
  for (const name of ["grpc.health.v1", "", "grpc.health.v1.SERVING", ".grpc.health.v1.Health"]) {
    expect(set.fileOfSymbol(name), name).toBeUndefined();
  }
});

test("every public method is described, with its messages, and nothing of the peer port is", () => {
  for (const { row } of methodRows()) {
    const symbol = row.path.slice(1).replace("/", ".");
    expect(set.fileOfSymbol(symbol), symbol).toMatch(/^cadastre\/(admin\/)?v1\//);
  }
  expect(set.fileNames.filter((name) => name.includes("peer"))).toEqual([]);
  expect(set.fileOfSymbol("cadastre.peer.v1.Peer")).toBeUndefined();
});
