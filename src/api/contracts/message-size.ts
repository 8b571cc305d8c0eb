/**
 * Estimates the size of a protobuf message after decoding, since a small message could exhaust the
 * memory. An empty nested message takes two bytes on the wire, but becomes an object with all its
 * fields, and so does its JSON.
 */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";

/** Maximum number of fields in a message and its nested messages, whether they are set or not. */
const FIELDS_MAX = 4_000_000;
/** Smaller messages are not checked, since they are harmless whatever their type. */
const COUNTED_BYTES_MIN = 32 * 1024;
/** The decoder refuses messages that are nested deeper than this. */
const DEPTH_MAX = 100;

/** The properties of a message type that are needed to count fields. */
interface Shape {
  readonly fieldCount: number;
  /**
   * Shapes of nested messages, by field number. They are built lazily, since types can be
   * recursive.
   */
  readonly nested: ReadonlyMap<number, () => Shape>;
  /**
   * Repeated fields that may be packed, by field number, each with the minimum bytes of an item.
   */
  readonly packed: ReadonlyMap<number, number>;
}

const shapes = new WeakMap<DescMessage, Shape>();
const ITEM_BYTES: Readonly<Partial<Record<ScalarType, number>>> = {
  [ScalarType.DOUBLE]: 8,
  [ScalarType.FIXED64]: 8,
  [ScalarType.SFIXED64]: 8,
  [ScalarType.FLOAT]: 4,
  [ScalarType.FIXED32]: 4,
  [ScalarType.SFIXED32]: 4,
};

/**
 * Refuses an encoded message that would take too much memory to decode.
 * @throws Error if the message has more than `FIELDS_MAX` fields
 */
export function checkDecodedSize(type: DescMessage, bytes: Uint8Array): void {
  if (bytes.length < COUNTED_BYTES_MIN) return;
  const reader = new BinaryReader(bytes);
  if (countFields(shapeOf(type), reader, { end: bytes.length, depth: 0 }) <= FIELDS_MAX) return;
  throw new Error(`it consists of more than ${FIELDS_MAX} fields; send it in parts`);
}

interface MessageBounds {
  readonly end: number;
  readonly depth: number;
}

function countFields(shape: Shape, reader: BinaryReader, { end, depth }: MessageBounds): number {
  let count = shape.fieldCount;
  while (reader.pos < end && count <= FIELDS_MAX) {
    const [number, wireType] = reader.tag();
    if (wireType === WireType.EndGroup) break;
    const nested = depth < DEPTH_MAX ? shape.nested.get(number) : undefined;
    const isGroup = wireType === WireType.StartGroup;
    if (nested !== undefined && (isGroup || wireType === WireType.LengthDelimited)) {
      const innerEnd = isGroup ? end : reader.uint32() + reader.pos;
      count += countFields(nested(), reader, { end: innerEnd, depth: depth + 1 });
      continue;
    }
    const skipped = reader.skip(wireType, number);
    const itemBytes = shape.packed.get(number);
    count += itemBytes === undefined ? 1 : Math.ceil(skipped.length / itemBytes);
  }
  return count;
}

function shapeOf(type: DescMessage): Shape {
  const known = shapes.get(type);
  if (known !== undefined) return known;
  const { fields } = type;
  const shape: Shape = {
    fieldCount: fields.length + 1,
    nested: new Map(fields.flatMap(nestedOf)),
    packed: new Map(fields.flatMap(packedOf)),
  };
  shapes.set(type, shape);
  return shape;
}

function nestedOf({ number, fieldKind, message }: DescField): [number, () => Shape][] {
  if (message === undefined) return [];
  const inner = (): Shape => shapeOf(message);
  if (fieldKind !== "map") return [[number, inner]];
  // Each map entry is a separate message, with a key and a value.
  const entry = { fieldCount: 2, nested: new Map([[2, inner]]), packed: new Map() };
  return [[number, () => entry]];
}

function packedOf(field: DescField): [number, number][] {
  if (field.fieldKind !== "list" || field.listKind === "message") return [];
  const { number, scalar } = field;
  if (scalar === ScalarType.STRING || scalar === ScalarType.BYTES) return [];
  return [[number, scalar === undefined ? 1 : (ITEM_BYTES[scalar] ?? 1)]];
}
