// Inputs in requests of the admin API: they are passed on, and nobody has to understand them.
import { describe, expect, test } from "vitest";
import type { AdminServices } from "#api/admin/admin-services";
import { jsonResponse } from "#api/admin/exchange";
import { parseBody } from "#api/admin/request-body";
import type { Route, RouteRequest } from "#api/admin/route";
import { callHandlerRoute } from "#api/admin/routes/call-handler";
import { scheduleRoutes } from "#api/admin/routes/schedules";
import { toScheduleDefinitionJson } from "#api/admin/schedules/print-schedule";
import { parseScheduleBody } from "#api/admin/schedules/read-schedule";
import type { ScheduleBody } from "#api/admin/schedules/schedule-body";
import { printJson } from "#base/json-text";

const INPUT =
  '{ "id": 3544790567247868102, "price":1.10, "far":1e400, "zero":-0, "a":1, "a":2, "9":"é" }';
const CONTEXT = { schema: undefined, nowMs: Date.parse("2027-01-01T00:00:00Z") };

const bodyOf = (route: Route | undefined, text: string): Promise<unknown> =>
  parseBody(
    route as Route,
    { contentType: "application/json", bytes: Buffer.from(text) },
    () => undefined,
  );

test("a call gets its input as it was written", async () => {
  const sent: string[] = [];
  const sendCall = ({ payload }: { readonly payload: Uint8Array }) => {
    sent.push(Buffer.from(payload).toString());
    return Promise.resolve({ invocationId: "inv_1", isNew: true });
  };
  const call = async (input: string) => {
    const body = await bodyOf(callHandlerRoute, `{"service":"S","handler":"h"${input}}`);
    const services = { sendCall } as unknown as AdminServices;
    return callHandlerRoute.handle({ body } as RouteRequest<unknown, unknown>, services);
  };

  for (const input of [`,"input": ${INPUT} `, ',"input":null', ""]) await call(input);

  expect(sent).toEqual([INPUT, "null", ""]);
});

describe("a schedule", () => {
  const find = (id: string) => scheduleRoutes.find(({ operation }) => operation.name === id);
  const START = '{"name":"n","call":"S/h","every":"1h","headers":{"json":"x"},"json"';
  const read = (body: unknown) => parseScheduleBody(body as ScheduleBody, CONTEXT);

  test.each(["create_schedule", "put_schedule"])("of %s keeps its input", async (operation) => {
    const definition = read(await bodyOf(find(operation), `${START}:${INPUT}}`));
    const answer = jsonResponse(200, { definition: toScheduleDefinitionJson(definition) });

    expect(Buffer.from(definition.call.payload).toString()).toBe(INPUT);
    expect(Buffer.from(answer.body).toString()).toContain(`"json":${INPUT}`);
  });

  test("of a set keeps its input", async () => {
    const set = await bodyOf(find("put_schedule_set"), `{"schedules":[${START}:${INPUT}}]}`);
    const { schedules } = set as { readonly schedules: readonly ScheduleBody[] };

    expect(schedules.map((body) => printJson(body.json))).toEqual([INPUT]);
  });

  test("whose text is no JSON can be shown, whatever its header says", () => {
    const headers = { "content-type": "application/json" };
    const body = { name: "n", call: "S/h", every: "1h", body: "{", headers };

    expect(toScheduleDefinitionJson(read(body))).toMatchObject({ body: "{", headers });
  });
});
