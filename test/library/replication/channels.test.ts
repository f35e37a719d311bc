// The channels to other nodes' transfer ports. No call is made, so nothing is dialled.
import { expect, onTestFinished, test, vi } from "vitest";
import { RedialingConnection } from "../../../src/common/channel/redialing-connection.ts";
import { Channels } from "../../../src/library/replication/grpc/transfer.ts";

test("the channels to peers that have left are closed, and one in use stays", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const now = vi.spyOn(performance, "now");
  const call = vi.spyOn(RedialingConnection.prototype, "call").mockResolvedValue(undefined);
  const close = vi.spyOn(RedialingConnection.prototype, "close");
  const channels = new Channels({} as never, undefined);
  for (let hour = 0; hour < 50; hour++) {
    now.mockReturnValue(hour * 3_600_000);
    for (const nodeId of ["steady", `visitor-${hour}`])
      await channels.send({ nodeId, address: "127.0.0.1:1" }, {} as never, 1);
  }
  expect(new Set(call.mock.contexts).size).toBe(51);
  expect(close.mock.calls.length).toBeGreaterThanOrEqual(48);
  channels.close();
});
