/**
 * The recorded life of one of a storage node's stores: it is created, and reopened until LevelDB
 * has compacted its tables. It says "told" after each write.
 */

import { writeSync } from "node:fs";
import { NODE_STORES } from "../node-stores.ts";

const [name = "", dir = ""] = process.argv.slice(2);
let number = 0;
for (const count of [5, 1, 1, 1, 3]) {
  const store = await NODE_STORES[name](dir);
  for (let left = count; left > 0; left--) {
    await store.write(number++);
    writeSync(1, "told\n");
  }
  await store.close();
}
