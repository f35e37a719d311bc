/**
 * The operator's act that ends the refusals of a damaged store which has no other copy.
 */

import { access } from "node:fs/promises";
import path from "node:path";
import { Database } from "../database.ts";
import { USER_BOUNDS } from "../layout.ts";

/**
 * Lets a damaged store serve what is left. Lost keys are then "not found", or have an older value.
 * Stop the node first. Resolves to the damage that was accepted, or undefined if nothing was lost.
 *
 * @example
 * await acceptLoss("data/values");
 */
export async function acceptLoss(dir: string): Promise<string | undefined> {
  await access(path.join(dir, "LOCK")).catch((cause: unknown) => {
    throw new Error(`there is no store in ${dir}; give the path of openLevelStore`, { cause });
  });
  const database = await Database.open(dir, Infinity, Infinity);
  try {
    const { damage } = database;
    if (damage.levelOf(USER_BOUNDS) !== "lost") return undefined;
    damage.acceptLoss(USER_BOUNDS, damage.serial);
    await damage.save();
    return damage.what;
  } finally {
    await database.close();
  }
}
