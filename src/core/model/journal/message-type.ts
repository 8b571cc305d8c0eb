/** Message type codes of the handler service protocol, control messages excluded. */
export const COMMAND_TYPES = {
  input: 0x0400,
  output: 0x0401,
  getLazyState: 0x0402,
  setState: 0x0403,
  clearState: 0x0404,
  clearAllState: 0x0405,
  getLazyStateKeys: 0x0406,
  getEagerState: 0x0407,
  getEagerStateKeys: 0x0408,
  getPromise: 0x0409,
  peekPromise: 0x040a,
  completePromise: 0x040b,
  sleep: 0x040c,
  call: 0x040d,
  oneWayCall: 0x040e,
  sendSignal: 0x0410,
  run: 0x0411,
  attachInvocation: 0x0412,
  getInvocationOutput: 0x0413,
  completeAwakeable: 0x0414,
} as const;

/**
 * The protobuf tags of the fields in which a journal message holds user data. All other fields hold
 * only names and numbers.
 */
export interface UserContentFieldTags {
  /** The tag of a field that is a Value message. */
  readonly value?: number;
  readonly bytes?: number;
  readonly failure?: number;
  readonly header?: number;
}

const RESULT = { value: 0x72, failure: 0x7a };
const COMPLETION = { value: 0x12, failure: 0x1a };
const NOTIFIED: UserContentFieldTags = { value: 0x2a, failure: 0x32 };

const CONTENT_TAGS = new Map<number, UserContentFieldTags>([
  [COMMAND_TYPES.input, { value: 0x72, header: 0x0a }],
  [COMMAND_TYPES.output, RESULT],
  [COMMAND_TYPES.setState, { value: 0x1a }],
  [COMMAND_TYPES.getEagerState, { value: 0x72 }],
  [COMMAND_TYPES.completePromise, COMPLETION],
  [COMMAND_TYPES.completeAwakeable, COMPLETION],
  [COMMAND_TYPES.call, { bytes: 0x1a, header: 0x22 }],
  [COMMAND_TYPES.oneWayCall, { bytes: 0x1a, header: 0x2a }],
  [COMMAND_TYPES.sendSignal, NOTIFIED],
]);

/** Returns the tags of a message type's user contents, or undefined if it has none. */
export function contentTagsOf(type: number): UserContentFieldTags | undefined {
  return type >= 0x8000 ? NOTIFIED : CONTENT_TAGS.get(type);
}

/**
 * Type codes of notifications. A completion's code is 0x8000 plus the low byte of the command that
 * it completes.
 */
export const NOTIFICATION_TYPES = {
  getLazyState: 0x8002,
  getLazyStateKeys: 0x8006,
  getPromise: 0x8009,
  peekPromise: 0x800a,
  completePromise: 0x800b,
  sleep: 0x800c,
  call: 0x800d,
  callInvocationId: 0x800e,
  run: 0x8011,
  attachInvocation: 0x8012,
  getInvocationOutput: 0x8013,
  signal: 0xfbff,
} as const;

/**
 * A pseudo notification type for a result that goes to the schedule that made the call, instead of
 * into a caller's journal.
 */
export const SCHEDULE_RESULT_TYPE = 0xf000;
/**
 * A pseudo notification type for a result that ends a call waiting in a debounce, batch or
 * singleton.
 */
export const GROUP_RESULT_TYPE = 0xf020;

/** Index of the built-in signal that cancels an invocation. */
export const CANCEL_SIGNAL = 1;

const COMMAND_NAMES = new Map<number, string>(
  Object.entries(COMMAND_TYPES).map(([name, type]) => [type, printedName(name)]),
);
const NOTIFICATION_NAMES = new Map<number, string>(
  Object.entries(NOTIFICATION_TYPES).map(([name, type]) => [type, printedName(name)]),
);

function printedName(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}

/** Printed name of a command type, such as `OneWayCall`; undefined if there is none. */
export function commandTypeName(type: number): string | undefined {
  return COMMAND_NAMES.get(type);
}

const ENTRY_NAMES: ReadonlyMap<number, string> = new Map([
  ...[...COMMAND_NAMES].map(([type, name]) => [type, `Command: ${name}`] as const),
  ...[...NOTIFICATION_NAMES].map(([type, name]) => [type, `Notification: ${name}`] as const),
]);

/**
 * Returns the name that introspection prints, such as `Command: Sleep` or `Notification:
 * CallInvocationId`.
 */
export function entryTypeName(type: number): string {
  return ENTRY_NAMES.get(type) ?? `Unknown: 0x${type.toString(16)}`;
}
