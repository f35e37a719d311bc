import { expect, test } from "vitest";
import { checkRangeMover, type MoverUnderTest } from "../../src/testing/index.ts";
import { freshFolder, open } from "./stores.ts";

async function underTest(folder: string): Promise<MoverUnderTest> {
  const store = await open(folder, { logBytes: 128 * 1024 });
  return {
    mover: store,
    write: (change) => store.write(change),
    reopen: () => store.close().then(() => underTest(folder)),
    close: () => store.close(),
  };
}

test("the store passes checkRangeMover", async () => {
  await expect(checkRangeMover(() => underTest(freshFolder()))).resolves.toBeUndefined();
});
