/** What pages and clients are told of each command: none is shown without what it is about. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { decodeEntryDetails, type EntryDetails } from "#core/journal/index";
import {
  COMMAND_TYPES,
  entryTypeName,
  type InvocationId,
  NOTIFICATION_TYPES,
} from "#core/model/index";

interface RecordedEntry {
  readonly id: string;
  readonly entry_type: string;
  readonly raw?: string;
}

const RECORDED = JSON.parse(
  readFileSync(new URL("../../api/introspection/recorded-journal.json", import.meta.url), "utf8"),
) as readonly RecordedEntry[];
const ID = RECORDED[0]?.id as InvocationId;
/** The recording has none of this type: it asks for the output of `inv_1`. */
const GET_OUTPUT = "0a05696e765f315807";

const SAID: Readonly<Record<keyof typeof COMMAND_TYPES, string>> = {
  input: 'input result={"a":1}',
  output: 'output result={"done":true}',
  run: "run name=named",
  call: 'call input={"hello":1} target=All/echo',
  oneWayCall: 'send input="sent" target=All/echo',
  sleep: "sleep name=nap untilMs=1795372431576",
  attachInvocation: "attach invocationId=inv_1k0idgNujznQ750oaplB9xZaRRfrAzShgB",
  getInvocationOutput: "peek-output invocationId=inv_1",
  getLazyState: "get-state name=z",
  getEagerState: "get-state name=a",
  getLazyStateKeys: "get-state-keys",
  getEagerStateKeys: 'get-state-keys result=["a"]',
  setState: "set-state name=wk input=1",
  clearState: "clear-state name=a",
  clearAllState: "clear-all-state",
  getPromise: "get-promise name=p1",
  peekPromise: "peek-promise name=p1",
  completePromise: 'complete-promise name=p1 input="pv"',
  completeAwakeable:
    'complete-awakeable name=sign_1sNC_quFFhsbw2W6MW7DICPDp0zbaq5cPAAAAEQ input="val"',
  sendSignal: "send-signal name=cancel invocationId=inv_1k0idgNujznQ750oaplB9xZaRRfrAzShgB",
};

test.each(Object.entries(SAID))("a command says what it is about: %s", (name, said) => {
  expect(printEntry(COMMAND_TYPES[name as keyof typeof COMMAND_TYPES])).toBe(said);
});

test("the run of a workflow is named without a handler, as in the journal", () => {
  const body = Buffer.from("22090a04466c6f7712016b5807", "hex");

  const { target } = decodeEntryDetails(ID, { type: COMMAND_TYPES.attachInvocation, body });

  expect(target).toEqual({ service: "Flow", key: "k", handler: undefined, scope: undefined });
});

test("a completion names what it belongs to, and what it brings", () => {
  const { completionIds, ...details } = decodeEntryDetails(ID, recorded(NOTIFICATION_TYPES.call));

  expect(completionIds).toHaveLength(1);
  expect(print({ completionIds, ...details })).toBe('completion result={"hello":1}');
});

test("of an entry that cannot be read, the kind is left", () => {
  const body = Uint8Array.of(0xff);

  expect(decodeEntryDetails(ID, { type: COMMAND_TYPES.call, body }).kind).toBe("call");
  expect(decodeEntryDetails(ID, { type: 0x7abc, body }).kind).toBe("other");
});

function recorded(type: number): { readonly type: number; readonly body: Uint8Array } {
  const entry = RECORDED.find(({ entry_type }) => entry_type === entryTypeName(type));
  return { type, body: Buffer.from(entry?.raw ?? GET_OUTPUT, "hex") };
}

function printEntry(type: number): string {
  return print(decodeEntryDetails(ID, recorded(type)));
}

function print({ kind, completionIds: _, target, ...rest }: EntryDetails): string {
  const said = Object.entries({ ...rest, target: target && `${target.service}/${target.handler}` });
  const words = said.flatMap(([name, value]) => {
    const text = value instanceof Uint8Array ? Buffer.from(value).toString() : value;
    return text === undefined || text === "" ? [] : [`${name}=${text}`];
  });
  return [kind, ...words].join(" ");
}
