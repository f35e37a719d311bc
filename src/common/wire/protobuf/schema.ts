/**
 * Field numbers, types and methods from the proto files. Codecs take them from here, so the proto
 * files stay the only place that numbers a field.
 */

import { defined } from "../../base/assert.ts";
import * as tables from "../generated/tables.ts";

export interface Bounds {
  readonly min?: number;
  readonly max?: number;
}

/** What the brackets beside a field say. */
export interface FieldRules {
  /** The codec that lets the value be undefined. */
  readonly absence?: "optional" | "present";
  readonly format?: string;
  readonly choices?: readonly string[];
  /** Of a number, or of the length of a text or of bytes. */
  readonly bounds?: Bounds;
  /** Of the items of a list. */
  readonly count?: Bounds;
  readonly isRepeated?: true;
}

/** The type is a scalar's, such as "uint64", or a key of TYPES. */
type DeclaredField = readonly [name: string, number: number, type: string, rules?: FieldRules];

export type Oneof = readonly [name: string, numbers: readonly number[]];

/** A message has fields, and an enum has values. */
interface DeclaredType {
  readonly fields?: readonly DeclaredField[];
  readonly oneofs?: readonly Oneof[];
  readonly isChecked?: true;
  readonly isMapEntry?: true;
  readonly values?: Readonly<Record<string, number>>;
  readonly words?: Readonly<Record<string, string>>;
  readonly zeroMeans?: string;
}

interface DeclaredMethod {
  readonly request: string;
  readonly answer: string;
  readonly streamsRequests: boolean;
  readonly streamsAnswers: boolean;
}

type ByName<T> = Readonly<Record<string, T>>;

const TYPES = tables.TYPES as ByName<DeclaredType>;
const SERVICE_METHODS = tables.SERVICE_METHODS as ByName<ByName<DeclaredMethod>>;

export interface ProtoField {
  /** In camelCase. */
  readonly name: string;
  /** With its message, for assertions. */
  readonly fullName: string;
  readonly number: number;
  /** Such as "TYPE_UINT64". */
  readonly type: string;
  readonly isRepeated: boolean;
  /** Of a map, which is a list of entries on the wire. */
  readonly mapValue?: ProtoField | undefined;
  readonly rules: FieldRules;
  /** The message or enum that the field holds. */
  readonly target: () => ProtoType;
}

/** A message or an enum. */
export class ProtoType {
  readonly fullName: string;
  readonly #declared: DeclaredType;

  /** Takes a name such as "cadastre.v1.Owner". */
  constructor(fullName: string) {
    this.fullName = fullName;
    this.#declared = defined(TYPES[fullName], `${fullName} is in the proto files`);
  }

  get name(): string {
    return this.fullName.slice(this.fullName.lastIndexOf(".") + 1);
  }

  /** In the order of the proto file. */
  get fields(): readonly ProtoField[] {
    return (this.#declared.fields ?? []).map(([name, number, type, rules = {}]) => ({
      name,
      fullName: `${this.fullName}.${name}`,
      number,
      type: kindOf(type),
      isRepeated: rules.isRepeated === true,
      mapValue: TYPES[type]?.isMapEntry && new ProtoType(type).fields[1],
      rules,
      target: () => new ProtoType(type),
    }));
  }

  get oneofs(): readonly Oneof[] {
    return this.#declared.oneofs ?? [];
  }

  /** The message is invalid unless it passes a check of its fields together. */
  get isChecked(): boolean {
    return this.#declared.isChecked === true;
  }

  /** The names of an enum's values, by the words that stand for them in the program. */
  get words(): ByName<string> {
    return defined(this.#declared.words, `${this.fullName} is an enum`);
  }

  /** The word for an enum's value 0. */
  get zeroMeans(): string | undefined {
    return this.#declared.zeroMeans;
  }

  /** An enum's values by name. */
  get values(): ReadonlyMap<string, number> {
    return new Map(Object.entries(defined(this.#declared.values, `${this.fullName} is an enum`)));
  }
}

function kindOf(type: string): string {
  const declared = TYPES[type];
  if (declared === undefined) return `TYPE_${type.toUpperCase()}`;
  return declared.values === undefined ? "TYPE_MESSAGE" : "TYPE_ENUM";
}

export interface ProtoMethod {
  readonly name: string;
  /** `/cadastre.v1.Directory/Lookup` */
  readonly path: string;
  readonly requestType: ProtoType;
  readonly answerType: ProtoType;
  readonly streamsRequests: boolean;
  readonly streamsAnswers: boolean;
}

export function protoMethod(service: string, method: string): ProtoMethod {
  const declared = defined(SERVICE_METHODS[service]?.[method], `${service} has a method ${method}`);
  return {
    name: method,
    path: `/${service}/${method}`,
    requestType: new ProtoType(declared.request),
    answerType: new ProtoType(declared.answer),
    streamsRequests: declared.streamsRequests,
    streamsAnswers: declared.streamsAnswers,
  };
}

export function protoMethodsOf(service: string): readonly ProtoMethod[] {
  const methods = defined(SERVICE_METHODS[service], `${service} is in the proto files`);
  return Object.keys(methods).map((method) => protoMethod(service, method));
}
