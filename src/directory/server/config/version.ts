/**
 * The version of this product, from its package file.
 */

import { VERSION } from "../../../common/wire/precomputed/version.ts";

export function productVersion(): string {
  return VERSION;
}
