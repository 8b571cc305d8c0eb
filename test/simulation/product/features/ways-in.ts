/** Other ways than HTTP in which calls arrive. */
import type { ScheduleReply } from "#core/api-types/schedules";
import type { InvocationId } from "#core/model/index";
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import { SimKafka } from "../../nodes/sim-kafka.ts";
import { noteId } from "../client.ts";
import type { Feature } from "../feature.ts";
import { inputOf, routeOf, targetOf } from "../job.ts";
import type { Run } from "../run.ts";
import {
  checkGroupedRecords,
  declareGroupedRecords,
  GROUPED_SINKS,
  groupedRecordHandlers,
  writeGroupedRecords,
} from "./grouped-records.ts";

const BROKER = "kafka-1";

export const WAY_IN_FEATURES: readonly Feature[] = [
  {
    name: "schedules",
    shape: { oneIn: 6, choice: "way in" },
    prepare(plan) {
      plan.addHandler("Carts", "report", { "stet.singleton": "join" });
      plan.addHandler("Digests", "mail", { "stet.singleton": "refuse" });
    },
    handlers: () => ({ "Carts/report": takeTime, "Digests/mail": takeTime }),
    probe: fireIntoGroups,
    async setUp(run) {
      for (const { job } of run.callsWith("schedules")) {
        const at = [new Date(run.world.wallMs + 2_000 + job.startMs)];
        const call = { call: routeOf(job), json: inputOf(job), limit_key: job.limitKey };
        const { scope } = targetOf(job);
        const headers = { "x-tenant": job.tenant };
        await run.administer(`PUT /stet/schedules/${job.name}`, { ...call, headers, scope, at });
      }
    },
    async enter(run, call) {
      for (await run.pause(2_000); ; await run.pause(500)) {
        const line = `GET /stet/schedules/${call.job.name}`;
        const { running, results, calls } = await run.administer<ScheduleReply>(line);
        if (calls > 1) throw new Error(`The schedule ${call.job.name} has made ${calls} calls`);
        const [first] = [...running, ...results];
        if (first === undefined) continue;
        return noteId(run, call, first.invocation_id as InvocationId);
      }
    },
  },
  {
    name: "Kafka",
    oneIn: 3,
    shape: {
      oneIn: 6,
      choice: "way in",
      // Records have no scope. Their ids are known only once they run, so none of these may have a
      // reason to wait before. Records for groups come from a topic of their own.
      excludes: ["scopes", "group", "keys", "tenant", "operation", "restart"],
    },
    prepare: declareGroupedRecords,
    handlers: groupedRecordHandlers,
    configure(run) {
      const { world, plan } = run;
      const kafka = new SimKafka(world);
      const broker = kafka.addBroker(BROKER);
      writeGroupedRecords(run, broker);
      for (const job of plan.jobs.filter(({ features }) => features.has("Kafka"))) {
        broker.createTopic(job.name, 1);
        const record = { key: job.name, value: JSON.stringify(inputOf(job)) };
        const log = broker.topics.get(job.name)?.logs[0];
        world.after(job.startMs + 1_000, () =>
          log?.append([{ ...record, timestampMs: world.wallMs }]),
        );
      }
      return { kafka };
    },
    async setUp(run) {
      const properties = { "bootstrap.servers": BROKER };
      await run.administer("POST /kafka-clusters", { name: "c", properties });
      const jobs = run.callsWith("Kafka").map(({ job }) => [job.name, routeOf(job)]);
      for (const [topic, route] of [...jobs, ...GROUPED_SINKS]) {
        const [source, sink] = [`kafka://c/${topic}`, `service://${route}`];
        const options = { "auto.offset.reset": "earliest" };
        await run.administer("POST /subscriptions", { source, sink, options });
      }
    },
    async enter() {
      // The broker has the record, also after a restore.
    },
    check: checkGroupedRecords,
  },
];

/** The result names the invocation that has run, which for a call that has joined is another. */
async function takeTime(attempt: SimAttempt): Promise<InvocationId> {
  await attempt.value(await attempt.sleep(1_000));
  return attempt.invocationId as InvocationId;
}

/** Each key that `{due}` leads to has a run of its own, and a refused call is a failed one. */
async function fireIntoGroups(run: Run): Promise<void> {
  const at = [1_000, 1_100].map((afterMs) => new Date(run.world.wallMs + afterMs));
  const schedules = { keyed: "Carts/{due}/report", refused: "Digests/mail" };
  for (const [name, call] of Object.entries(schedules)) {
    await run.settle(run.administer(`PUT /stet/schedules/${name}`, { call, at, overlap: "allow" }));
  }
  const resultsOf = async (name: string) => {
    for (; ; await run.pause(500)) {
      const { results } = await run.administer<ScheduleReply>(`GET /stet/schedules/${name}`);
      if (results.length === at.length) return results;
    }
  };
  for (const { invocation_id: id } of await run.settle(resultsOf("keyed"))) {
    const { text } = await run.settle(run.ask("ingress", `GET /restate/attach/${id}`));
    if (text !== `"${id}"`) throw new Error(`The scheduled call ${id} has the result ${text}`);
  }
  const ends = (await run.settle(resultsOf("refused"))).map((each) => each.reason ?? each.outcome);
  if (!/^succeeded,\[409\] /.test(`${ends}`)) throw new Error(`A singleton's schedule has ${ends}`);
}
