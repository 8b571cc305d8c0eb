// Whatever a handler sends and gets: its contents are encrypted, and come out as they went in.

import { randomBytes } from "node:crypto";
import { describe, expect, test } from "vitest";
import {
  type AttemptEvent,
  COMMAND_TYPES,
  encodeInput,
  failureOf,
  type InvocationRequest,
  type JournalCommand,
  NOTIFICATION_TYPES,
  type ScheduleDefinition,
  scheduledCallOf,
} from "#core/model/index";
import { COMMAND_READERS, decodeCommand } from "#core/service-protocol/index";
import { TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";
import { restate } from "#fixtures/restate-protocol";
import { Encryption } from "#security/encryption/encryption";
import {
  activateKeys,
  createKeyDocument,
  destroyKey,
  keyRingOf,
  rotateKey,
} from "#security/encryption/key-document";
import { stub } from "../../stub.ts";

const SECRET = "very secret";
const bytes = Buffer.from(SECRET);
const value = { content: bytes };
const failure = {
  code: 500,
  message: SECRET,
  metadata: [{ key: "kind", value: SECRET }],
};
const headers = [{ key: "x-token", value: SECRET }];
const owner = { clusterName: "test", clusterFingerprint: 1n };
const book = activateKeys(createKeyDocument("master", 0), true);
const encryption = new Encryption(keyRingOf(book), true);

type MessageName = keyof typeof restate;

/** Messages with contents in all fields that can have some. */
const MESSAGES: readonly (readonly [MessageName, number, object])[] = [
  ["OutputCommandMessage", COMMAND_TYPES.output, { name: "n", value }],
  ["OutputCommandMessage", COMMAND_TYPES.output, { name: "n", failure }],
  ["SetStateCommandMessage", COMMAND_TYPES.setState, { key: Buffer.from("k"), value, name: "n" }],
  ["GetEagerStateCommandMessage", COMMAND_TYPES.getEagerState, { key: Buffer.from("k"), value }],
  [
    "CompletePromiseCommandMessage",
    COMMAND_TYPES.completePromise,
    { key: "k", completionValue: value, resultCompletionId: 300 },
  ],
  [
    "CompletePromiseCommandMessage",
    COMMAND_TYPES.completePromise,
    { key: "k", completionFailure: failure },
  ],
  [
    "CallCommandMessage",
    COMMAND_TYPES.call,
    { serviceName: "S", handlerName: "h", parameter: bytes, headers, resultCompletionId: 2 },
  ],
  [
    "OneWayCallCommandMessage",
    COMMAND_TYPES.oneWayCall,
    { serviceName: "S", handlerName: "h", parameter: bytes, invokeTime: 7, headers, key: "k" },
  ],
  [
    "SendSignalCommandMessage",
    COMMAND_TYPES.sendSignal,
    { targetInvocationId: "i", idx: 17, value },
  ],
  ["SendSignalCommandMessage", COMMAND_TYPES.sendSignal, { name: "n", failure, entryName: "e" }],
  ["CompleteAwakeableCommandMessage", COMMAND_TYPES.completeAwakeable, { awakeableId: "a", value }],
  [
    "CompleteAwakeableCommandMessage",
    COMMAND_TYPES.completeAwakeable,
    { awakeableId: "a", failure },
  ],
  ["NotificationMessage", NOTIFICATION_TYPES.run, { completionId: 1, value }],
  ["NotificationMessage", NOTIFICATION_TYPES.signal, { signalName: "s", failure }],
];

/** Only names and numbers. */
const WITHOUT_CONTENTS = new Set([
  ...["getLazyState", "clearState", "clearAllState", "getLazyStateKeys", "getEagerStateKeys"],
  ...["getPromise", "peekPromise", "sleep", "run", "attachInvocation", "getInvocationOutput"],
]);

function commandIn(type: number, body: Uint8Array): JournalCommand {
  // What is resolved against the registry is of no interest here.
  return decodeCommand(type, body) as JournalCommand;
}

function encrypted(type: number, body: Uint8Array): AttemptEvent & { readonly kind: "command" } {
  const command = type < 0x8000 ? commandIn(type, body) : ({ kind: "record-only" } as const);
  const plain = "request" in command ? ({ kind: "record-only" } as const) : command;
  const event = { kind: "command", type, body, requiresAck: false, command: plain } as const;
  const [changed] = encryption.events([event], { scope: "scope" });
  return changed as AttemptEvent & { readonly kind: "command" };
}

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, each) =>
    // Buffers have turned into objects by then.
    each instanceof Uint8Array || each?.type === "Buffer"
      ? Buffer.from(each.data ?? each).toString("latin1")
      : each,
  );
}

test("all commands of handlers are covered", () => {
  const covered = new Set(MESSAGES.map(([, type]) => type));
  const open = Object.keys(COMMAND_READERS).filter(
    (name) => !covered.has(COMMAND_TYPES[name as keyof typeof COMMAND_READERS]),
  );
  expect(new Set(open)).toEqual(WITHOUT_CONTENTS);
});

describe.each(MESSAGES)("%s (%i)", (name, type, fields) => {
  const body = restate[name].encode(fields as never).finish();

  test("has no contents in the log, and comes back to the byte", () => {
    const { body: stored, command } = encrypted(type, body);

    expect(Buffer.from(stored).includes(SECRET)).toBe(false);
    expect(textOf(command)).not.toContain(SECRET);
    const entry = { type, body: stored, appendedAtMs: 1 };
    expect(Buffer.from(encryption.decryptor.entry(entry).body)).toEqual(Buffer.from(body));
  });
});

test("results of steps and errors of attempts are encrypted as well", () => {
  const failed = {
    code: 500,
    message: SECRET,
    metadata: [["kind", SECRET]] as const,
    stacktrace: SECRET,
  };
  const cause = {
    failure: failed,
    documentedCode: undefined,
    relatedCommandIndex: 1,
    relatedCommandName: "step",
    relatedCommandType: "Run",
  };
  const results = [
    { kind: "success", value: bytes } as const,
    { kind: "failure", failure: failed } as const,
  ];
  const events: readonly AttemptEvent[] = [
    ...results.map((result) => {
      return { kind: "run-completion", completionId: 1, result, ackOnly: false } as const;
    }),
    { kind: "fail-attempt", cause },
    { kind: "pause", cause },
    { kind: "fail", failure: failed },
    { kind: "fail", failure: failed, onFailure: stub({ payload: bytes }) },
  ];

  const stored = encryption.events(events, { scope: "scope" });

  expect(textOf(stored)).not.toContain(SECRET);
  for (const event of stored) {
    if (event.kind === "run-completion") {
      expect(textOf(encryption.decryptor.result(event.result))).toContain(SECRET);
    } else if (event.kind === "fail") {
      expect(encryption.decryptor.failure(event.failure)).toEqual(failed);
    } else if ("cause" in event && event.cause !== undefined) {
      expect(encryption.decryptor.cause(event.cause)).toEqual(cause);
    }
  }
});

test("attempts that fail alike are one event, with encryption, too", async () => {
  const partition = await TestPartition.open();
  const id = local("failing");
  await partition.apply(invoke(id));
  const failed = { code: 500, message: SECRET, metadata: undefined, stacktrace: undefined };
  const cause = {
    failure: failed,
    documentedCode: undefined,
    relatedCommandIndex: undefined,
    relatedCommandName: undefined,
    relatedCommandType: undefined,
  };

  for (let attempt = 0; attempt < 3; attempt++) {
    await partition.attempt(
      id,
      ...encryption.events([{ kind: "fail-attempt", cause }], { scope: undefined }),
    );
  }

  const events: unknown[] = [];
  for await (const event of (await partition.tables()).events(id)) events.push(event);
  expect(events).toHaveLength(1);
  expect(textOf(events)).not.toContain(SECRET);
});

test("a large value stands in a record once", () => {
  const content = randomBytes(100_000);
  const body = restate.SetStateCommandMessage.encode({ value: { content } }).finish();

  const { body: stored, command } = encrypted(COMMAND_TYPES.setState, body);

  expect(command.kind === "set-state" && command.value.buffer).toBe(stored.buffer);
  const stateValue = command.kind === "set-state" ? command.value : new Uint8Array();
  expect(Buffer.from(encryption.decryptor.value(stateValue)).equals(content)).toBe(true);
});

const request = (scope: string | undefined): InvocationRequest => ({
  id: "inv_1" as InvocationRequest["id"],
  flow: undefined,
  target: {
    serviceType: "service",
    handlerType: "shared",
    service: "S",
    handler: "h",
    key: undefined,
    scope,
  },
  headers: [["x-token", SECRET]],
  payload: bytes,
  idempotencyKey: undefined,
  limitKey: undefined,
  executionTimeMs: undefined,
  retention: { completionMs: 0, journalMs: 0 },
  invokedBy: { kind: "ingress" },
  traceParent: undefined,
});

test("a call from outside reaches its handler with headers and payload", () => {
  const { headers: plain, payload } = encryption.for("scope").request(request("scope"));
  expect(plain).toEqual([]);
  expect(Buffer.from(payload).includes(SECRET)).toBe(false);

  const entry = { type: COMMAND_TYPES.input, body: encodeInput([], payload), appendedAtMs: 1 };

  const expected = encodeInput([["x-token", SECRET]], bytes);
  expect(Buffer.from(encryption.decryptor.entry(entry).body)).toEqual(Buffer.from(expected));
});

test("a schedule adds the due time to a payload that it cannot read", () => {
  const call = {
    service: "S",
    handler: "h",
    key: undefined,
    scope: undefined,
    limitKey: undefined,
    headers: [["x-token", SECRET]] as const,
    payload: Buffer.from(JSON.stringify({ secret: SECRET })),
    dueMember: "due",
  };
  const definition = { name: "s", call } as unknown as ScheduleDefinition;
  const { target } = request(undefined);
  const callee = { target, retention: { completionMs: 0, journalMs: 0 } };
  const firing = { dueMs: 0, cause: "time" } as const;

  const fired = scheduledCallOf(encryption.for(undefined).schedule(definition), callee, firing);

  expect(Buffer.from(fired.payload).includes(SECRET)).toBe(false);
  const expected = scheduledCallOf(definition, callee, firing);
  const decrypted = fired.headers.map((header) => encryption.decryptor.header(header));
  expect(decrypted).toEqual(expected.headers);
  expect(Buffer.from(encryption.decryptor.value(fired.payload))).toEqual(
    Buffer.from(expected.payload),
  );
});

describe("keys", () => {
  const encrypt = (keys: typeof book, scope: string) =>
    new Encryption(keyRingOf(keys), true).for(scope).value(bytes);

  test("what was encrypted before a rotation is read after it", () => {
    const rotated = new Encryption(keyRingOf(rotateKey(book, "a")), true);
    const [before, after] = [encrypt(book, "a"), rotated.for("a").value(bytes)];

    expect(before.subarray(6, 16)).not.toEqual(after.subarray(6, 16));
    for (const each of [before, after]) {
      expect(Buffer.from(encryption.decryptor.value(each))).toEqual(bytes);
    }
  });

  test("nobody reads a scope whose key was destroyed, also what is encrypted later", () => {
    const destroyed = destroyKey(rotateKey(book, "a"), "a", owner, 0);
    const rest = new Encryption(keyRingOf(destroyed), true);
    const late = rest.for("a").value(bytes);

    for (const each of [encrypt(book, "a"), encrypt(rotateKey(book, "a"), "a"), late]) {
      expect(Buffer.from(rest.decryptor.value(each)).toString()).toContain("destroyed");
    }
    expect(() => rest.requireKey("a")).toThrow('The key of scope "a" was destroyed');
    expect(Buffer.from(rest.decryptor.value(encrypt(book, "b")))).toEqual(bytes);
    const result = rest.decryptor.result({ kind: "success", value: encrypt(book, "a") });
    expect(result).toEqual({
      kind: "failure",
      failure: failureOf(410, "The key of this data was destroyed: nobody can read its data"),
    });
  });

  test.each([1, 511, 512, 513, 5_000])("of %i bytes a changed one is noticed", (length) => {
    const content = randomBytes(length);
    const encrypted = encryption.for("a").value(content);
    // Another node, which has not encrypted it.
    const { decryptor } = new Encryption(keyRingOf(book), true);
    expect(Buffer.from(decryptor.value(encrypted)).equals(content)).toBe(true);

    const changed = Uint8Array.from(encrypted);
    changed[30] = (changed[30] as number) ^ 1;
    expect(() => decryptor.value(changed)).toThrow("Encrypted data is damaged");
  });
});
