// The flags of `keyspace create` and `keyspace update` that the table of settings declares. Checks
// that involve several flags are in the modules beside this one.
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  givenSettings,
  KEYSPACE_SETTINGS,
  mapSettings,
  type OptionalSettings,
  type Setting,
} from "../../../common/base/keyspace-settings.ts";
import { parseDurationMs, readDurationMs, parseWholeNumber } from "../../flags/arguments.ts";
import { durationToText } from "../../render/duration.ts";
import { gatherPairs } from "../directory/options.ts";
import { parseSize } from "../move/sizes.ts";

export function addSettingOptions(command: Command): void {
  for (const setting of Object.values(KEYSPACE_SETTINGS)) command.addOption(optionOf(setting));
}

/** The settings whose flags are among a command's parsed options. */
export function settingsOfFlags(options: object): OptionalSettings {
  const all = mapSettings((setting): unknown =>
    Reflect.get(options, optionOf(setting).attributeName()),
  );
  return givenSettings(all as OptionalSettings);
}

export function optionOf({ flag, help, values }: Setting): Option {
  const option = new Option(flag, help);
  switch (values.kind) {
    case "count":
      return option.argParser((text) => parseWholeNumber(text, values));
    case "duration":
      return option.argParser((text) => parseDelay(text, values.max));
    case "size":
      return option.argParser(parseSize);
    case "word":
      return option.choices(values.words);
    case "character":
      return option.argParser(parseCharacter);
    case "labels":
      return option.argParser(gatherPairs);
  }
}

function parseCharacter(text: string): string {
  if (Buffer.byteLength(text) <= 1) return text;
  throw new InvalidArgumentError("Give one ASCII character, for example /.");
}

function parseDelay(text: string, maxMs: number): number {
  const ms = text === "0" || readDurationMs(text) === 0 ? 0 : parseDurationMs(text);
  if (ms <= maxMs) return ms;
  throw new InvalidArgumentError(`Give at most ${durationToText(maxMs)}.`);
}
