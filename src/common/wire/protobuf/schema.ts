/**
 * Field numbers and types from the proto files, as the loader describes them. Codecs take them from
 * here, so the proto files stay the only place that numbers a field.
 */

import type { PackageDefinition } from "@grpc/proto-loader";
import { assert, defined } from "../../base/assert.ts";
import { oneofsIn } from "../load.ts";

/** The parts of the loader's descriptors that are used here. */
interface Descriptor {
  readonly name: string;
  readonly field?: readonly FieldDescriptor[];
  readonly nestedType?: readonly Descriptor[];
  readonly enumType?: readonly Descriptor[];
  readonly value?: readonly { readonly name: string; readonly number: number }[];
}

interface FieldDescriptor {
  readonly name: string;
  readonly number: number;
  readonly label: string;
  readonly type: string;
  readonly typeName: string;
}

export interface ProtoField {
  /** In camelCase. */
  readonly name: string;
  /** With its message, for assertions. */
  readonly fullName: string;
  readonly number: number;
  /** Such as "TYPE_UINT64". */
  readonly type: string;
  readonly isRepeated: boolean;
  /** The message or enum that the field holds. */
  readonly target: () => ProtoType;
}

/** A message or an enum. */
export class ProtoType {
  readonly fullName: string;
  readonly #loaded: PackageDefinition;
  readonly #descriptor: Descriptor;

  private constructor(loaded: PackageDefinition, fullName: string, descriptor: Descriptor) {
    this.#loaded = loaded;
    this.fullName = fullName;
    this.#descriptor = descriptor;
  }

  /** Resolves a name as protoc does: in `scope`, and then in each scope around it. */
  static find(loaded: PackageDefinition, name: string, scope = ""): ProtoType {
    const parts = scope === "" ? [] : scope.split(".");
    for (let depth = parts.length; ; depth--) {
      assert(depth >= 0, `${name} is in the proto files`);
      const fullName = [...parts.slice(0, depth), name].join(".");
      const descriptor = descriptorOf(loaded, fullName);
      if (descriptor !== undefined) return new ProtoType(loaded, fullName, descriptor);
    }
  }

  get name(): string {
    return this.#descriptor.name;
  }

  /** In the order of the proto file. */
  get fields(): readonly ProtoField[] {
    return (this.#descriptor.field ?? []).map(({ label, name, number, type, typeName }) => ({
      name,
      fullName: `${this.fullName}.${name}`,
      number,
      type,
      isRepeated: label === "LABEL_REPEATED",
      target: () => ProtoType.find(this.#loaded, typeName, this.fullName),
    }));
  }

  /** The field numbers in each oneof. */
  get oneofs(): readonly (readonly number[])[] {
    return oneofsIn(this.#loaded, this.fullName);
  }

  /** An enum's values by name. */
  get values(): ReadonlyMap<string, number> {
    const values = defined(this.#descriptor.value, `${this.fullName} is an enum`);
    return new Map(values.map(({ name, number }) => [name, number]));
  }
}

function descriptorOf(loaded: PackageDefinition, fullName: string): Descriptor | undefined {
  const definition = loaded[fullName];
  // The loader types a descriptor as `object`.
  if (definition !== undefined && "format" in definition) return definition.type as Descriptor;
  const dot = fullName.lastIndexOf(".");
  const outer = dot === -1 ? undefined : descriptorOf(loaded, fullName.slice(0, dot));
  const nested = [...(outer?.nestedType ?? []), ...(outer?.enumType ?? [])];
  return nested.find(({ name }) => name === fullName.slice(dot + 1));
}
