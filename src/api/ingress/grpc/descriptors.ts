/** Builds the file descriptors (`descriptor.proto`) that gRPC reflection sends. */
import descriptor from "protobufjs/google/protobuf/descriptor.json" with { type: "json" };
import { createMessageLookup } from "#core/messages/proto-codec";

/** The output of `pbjs -t json` for a `.proto` file, limited to the parts used here. */
export interface ProtoNamespace {
  readonly nested?: Readonly<Record<string, ProtoNode>>;
}

type ProtoNode = ProtoNamespace & {
  readonly fields?: Readonly<Record<string, ProtoField>>;
  readonly oneofs?: Readonly<Record<string, { readonly oneof: readonly string[] }>>;
  readonly values?: Readonly<Record<string, number>>;
  readonly methods?: Readonly<Record<string, ProtoMethod>>;
};

interface ProtoField {
  readonly type: string;
  readonly id: number;
  readonly rule?: string;
  readonly keyType?: string;
  readonly options?: Readonly<Record<string, unknown>>;
}

export interface ProtoMethod {
  readonly requestType: string;
  readonly responseType: string;
  readonly requestStream?: boolean;
  readonly responseStream?: boolean;
}

const TYPES: Readonly<Record<string, number>> = {
  double: 1,
  int64: 3,
  uint64: 4,
  int32: 5,
  bool: 8,
  string: 9,
  bytes: 12,
  uint32: 13,
};
const TYPE_MESSAGE = 11;
const TYPE_ENUM = 14;
const LABEL_OPTIONAL = 1;
const LABEL_REPEATED = 3;

const fileMessage = createMessageLookup(descriptor)<Descriptor>(
  "google.protobuf.FileDescriptorProto",
);

/** A message of `descriptor.proto`, as a plain object. */
type Descriptor = { readonly [name: string]: unknown };

/** An encoded file descriptor, and the symbols that it declares. */
export interface EncodedFileDescriptor {
  readonly name: string;
  /** A serialized `FileDescriptorProto`. */
  readonly bytes: Uint8Array;
  /** Full names of its services, messages and enums. */
  readonly symbols: readonly string[];
}

export interface ProtoFileSource {
  readonly name: string;
  readonly package: string;
  readonly dependencies: readonly string[];
  readonly declarations: Readonly<Record<string, ProtoNode>>;
}

/** Returns the declarations of a package from the JSON form of a file. */
export function protoDeclarationsOf(
  root: ProtoNamespace,
  name: string,
): ProtoFileSource["declarations"] {
  let at = root;
  for (const part of name.split(".")) at = at.nested?.[part] ?? {};
  return at.nested ?? {};
}

export function buildFileDescriptor(source: ProtoFileSource): EncodedFileDescriptor {
  const { name, dependencies, declarations } = source;
  const nodes = Object.entries(declarations);
  const scope = new Scope(source.package, declarations);
  const file = {
    name,
    package: source.package === "" ? undefined : source.package,
    dependency: dependencies,
    messageType: nodes.filter(isMessage).map((node) => describeMessage(node, scope)),
    enumType: nodes.filter(isEnum).map(describeEnum),
    service: nodes.flatMap(([service, { methods }]) =>
      methods === undefined ? [] : [{ name: service, method: describeMethods(methods, scope) }],
    ),
    syntax: "proto3",
  };
  const prefix = source.package === "" ? "" : `${source.package}.`;
  const symbols = nodes.map(([symbol]) => `${prefix}${symbol}`);
  return { name, bytes: fileMessage.encode(file), symbols };
}

type NamedNode = readonly [string, ProtoNode];

function isMessage([, node]: NamedNode): boolean {
  return node.fields !== undefined;
}

function isEnum([, node]: NamedNode): boolean {
  return node.values !== undefined;
}

/** Resolves names of types as protobuf does, from the innermost message outwards. */
class Scope {
  readonly name: string;
  readonly #declarations: Readonly<Record<string, ProtoNode>>;
  readonly #outer: Scope | undefined;

  constructor(name: string, declarations: Readonly<Record<string, ProtoNode>>, outer?: Scope) {
    this.name = name;
    this.#declarations = declarations;
    this.#outer = outer;
  }

  inner(name: string, { nested = {} }: ProtoNode): Scope {
    return new Scope(`${this.name}.${name}`, nested, this);
  }

  resolve(type: string): { readonly typeName: string; readonly isEnum: boolean } {
    const found = Object.hasOwn(this.#declarations, type) ? this.#declarations[type] : undefined;
    if (found !== undefined) {
      return { typeName: `.${this.name}.${type}`, isEnum: found.values !== undefined };
    }
    return this.#outer?.resolve(type) ?? { typeName: `.${type}`, isEnum: false };
  }
}

function describeMessage([name, node]: NamedNode, outer: Scope): Descriptor {
  const scope = outer.inner(name, node);
  const fields = Object.entries(node.fields ?? {});
  const isMadeUp = ([, { oneof }]: readonly [string, { readonly oneof: readonly string[] }]) =>
    oneof.some((member) => isOptional(node.fields?.[member]));
  const all = Object.entries(node.oneofs ?? {});
  // Synthetic oneofs (for optional fields) go last. Go clients refuse a file in which one precedes
  // a real oneof.
  const oneofs = [...all.filter((each) => !isMadeUp(each)), ...all.filter(isMadeUp)];
  const nested = Object.entries(node.nested ?? {});
  const entries = fields.filter(([, { keyType }]) => keyType !== undefined);
  return {
    name,
    field: fields.map(([fieldName, declared]) => {
      const oneofIndex = oneofs.findIndex(([, { oneof }]) => oneof.includes(fieldName));
      const index = oneofIndex < 0 ? undefined : oneofIndex;
      if (declared.keyType === undefined) {
        return { ...describeField(fieldName, declared, scope), oneofIndex: index };
      }
      const typeName = `.${scope.name}.${entryNameOf(fieldName)}`;
      const shape = { number: declared.id, label: LABEL_REPEATED, type: TYPE_MESSAGE };
      return { name: fieldName, ...shape, typeName };
    }),
    nestedType: [
      ...nested.filter(isMessage).map((inner) => describeMessage(inner, scope)),
      ...entries.map((entry) => describeEntry(entry, scope)),
    ],
    enumType: nested.filter(isEnum).map(describeEnum),
    oneofDecl: oneofs.map(([oneof]) => ({ name: oneof })),
  };
}

function isOptional(field: ProtoField | undefined): boolean {
  return field?.options?.["proto3_optional"] === true;
}

function describeField(name: string, field: ProtoField, scope: Scope): Descriptor {
  const { type, id, rule } = field;
  const label = rule === "repeated" ? LABEL_REPEATED : LABEL_OPTIONAL;
  const plain = TYPES[type];
  const shape = { name, number: id, label, proto3Optional: isOptional(field) || undefined };
  if (plain !== undefined) return { ...shape, type: plain };
  const { typeName, isEnum } = scope.resolve(type);
  return { ...shape, type: isEnum ? TYPE_ENUM : TYPE_MESSAGE, typeName };
}

/** Describes the entry message of a map, which protobuf encodes as a list of entries. */
function describeEntry([name, map]: readonly [string, ProtoField], scope: Scope): Descriptor {
  const key = { type: map.keyType ?? "string", id: 1 };
  const value = { type: map.type, id: 2 };
  return {
    name: entryNameOf(name),
    field: [describeField("key", key, scope), describeField("value", value, scope)],
    options: { mapEntry: true },
  };
}

function entryNameOf(fieldName: string): string {
  const camel = fieldName.replaceAll(/(?:^|_)([a-z])/g, (_, letter: string) =>
    letter.toUpperCase(),
  );
  return `${camel}Entry`;
}

function describeEnum([name, { values = {} }]: NamedNode): Descriptor {
  const named = Object.entries(values).map(([value, number]) => ({ name: value, number }));
  return { name, value: named };
}

function describeMethods(
  methods: Readonly<Record<string, ProtoMethod>>,
  scope: Scope,
): readonly Descriptor[] {
  return Object.entries(methods).map(([name, method]) => ({
    name,
    inputType: scope.resolve(method.requestType).typeName,
    outputType: scope.resolve(method.responseType).typeName,
    clientStreaming: method.requestStream,
    serverStreaming: method.responseStream,
  }));
}
