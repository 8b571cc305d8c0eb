/** What leaves the cluster: streams, links, events, the change feed, and encrypted backups. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { FeedPageTrailer } from "#core/api-types/change-feed";
import { SECRETS } from "../../features/key-operator.ts";
import { WebhookReceiver } from "../../features/webhook-receiver.ts";
import { mayBeStopped } from "../client.ts";
import type { Feature } from "../feature.ts";
import { type Call, type Job, MARK, targetOf } from "../job.ts";
import type { Run } from "../run.ts";

/** A handler sleeps for so long between two waits, far longer than its callback takes. */
const BETWEEN_WAITS_MS = 4_000;

export const CONNECTOR_FEATURES: readonly Feature[] = [
  {
    name: "encryption",
    oneIn: 3,
    configure({ folder }) {
      const masterKeyFile = join(folder, "master.key");
      writeFileSync(masterKeyFile, "a".repeat(64));
      const backup = { intervalMs: undefined, archiveIntervalMs: undefined };
      return { encryption: { masterKeyFile }, backup };
    },
    async setUp(run) {
      const isActive = (report: unknown) => (report as { state: string }).state === "active";
      while (!isActive(await run.bank.cluster.operate("keys.list", {}))) await run.pause(200);
    },
    async check(run) {
      const { last } = await run.bank.backUp();
      if (last === undefined) throw new Error("The cluster makes no backup");
      for (const [key, { bytes }] of run.bank.store.objects) {
        if (Buffer.from(bytes).includes(MARK)) throw new Error(`${key} shows an input`);
      }
    },
  },
  {
    name: "streams",
    shape: { oneIn: 3 },
    async step(_run, { job }, attempt) {
      const target = { service: "stet.streams", handler: "append", key: streamOf(job) };
      const appending = await attempt.call(target, `${job.name} ${attempt.invocationId}`);
      const { offset } = (await attempt.value(appending)) as { offset: string };
      // This call may be the last to append, so a read that waits would never end.
      await attempt.value(
        await attempt.call({ ...target, handler: "read" }, { offset, wait: false }),
      );
    },
    async check(run) {
      for (const [stream, calls] of Map.groupBy(run.callsWith("streams"), (it) =>
        streamOf(it.job),
      )) {
        const reading = run.ask("ingress", `GET /stet.streams/${stream}?offset=-1`);
        const { status, text } = await run.settle(reading);
        const messages: string[] = status === 404 ? [] : JSON.parse(text);
        const isOwn = (message: string) =>
          calls.some(({ job }) => message.startsWith(`${job.name} `));
        const isWhole = ran(calls).every((it) =>
          messages.includes(`${it.job.name} ${it.finishedAs}`),
        );
        if (isWhole && messages.every(isOwn) && new Set(messages).size === messages.length)
          continue;
        throw new Error(`${stream} has ${messages} of ${calls.map(({ job }) => job.name)}`);
      }
    },
  },
  {
    name: "links",
    shape: { oneIn: 4 },
    async step(run, call, attempt) {
      const { id: awakeable, awaited } = attempt.awakeable();
      const about = { awakeable, from_body: true, expires_in: "2d" };
      const asked = await attempt.call({ service: "stet.links", handler: "resolve" }, about);
      const { path } = (await attempt.value(asked)) as { path: string };
      if (path.length > 200) throw new Error(`A link has ${path.length} characters`);
      const handOut = async () => {
        const isNew = call.link !== path;
        call.link = path;
        if (isNew) await followLink(run, path, call);
      };
      call.linkMoment ??= run.random.pick(["wait", "wait", "sleep", "step"] as const);
      if (call.linkMoment !== "wait") await attempt.await(awaited, await attempt.sleep(100));
      // The provider calls back before it answers the step, so no retry finds the handler waiting.
      if (call.linkMoment === "step") await attempt.run("charge", handOut);
      else run.begin(handOut());
      if (call.linkMoment === "sleep") await attempt.value(await attempt.sleep(BETWEEN_WAITS_MS));
      const value = await attempt.value(awaited);
      if (value !== call.job.name) throw new Error(`The link of ${call.job.name} brings ${value}`);
    },
  },
  {
    name: "events",
    oneIn: 3,
    shape: { oneIn: 3 },
    configure({ random }) {
      const receiver = new WebhookReceiver(random.nextBelow(2 ** 31));
      return { receiver: Object.assign(receiver, { secrets: [SECRETS[0]], failOneIn: 5 }) };
    },
    async setUp(run) {
      await run.administer("PUT /stet/events/destinations/out", {
        ...{ url: `http://receiver${run.options.receiver?.path}`, secret: SECRETS[0] },
        ...{ retry_initial_interval: "200ms", retry_max_interval: "1s" },
      });
    },
    step: (_run, { job }, attempt) =>
      attempt.send(
        { service: "stet.events.out", handler: "send", key: job.tenant },
        { name: job.name, id: attempt.invocationId },
      ),
    async check(run) {
      const receiver = run.options.receiver as WebhookReceiver;
      const eventOf = ({ job, finishedAs }: Call) => ({ name: job.name, id: finishedAs });
      const calls = run.callsWith("events");
      // After a restore, a handler that is cancelled at another step gives its event another id.
      const twice = run.isRestored ? [...calls, ...calls].map(eventOf) : [];
      await run.bank.finish();
      receiver.check(ran(calls).map(eventOf), twice);
      if (receiver.violations.length > 0) throw new Error(receiver.violations.join("\n"));
    },
  },
  {
    name: "change feed",
    oneIn: 3,
    setUp: (run) => run.administer("PATCH /stet/change-feed", { services: ["Jobs", "Carts"] }),
    async check(run) {
      // Today, a call that is killed before it starts can be repeated, and then has two ends.
      const isSuccess = ({ type, failure }: Change) => type === "completed" && !failure;
      const ends = (await run.settle(readFeed(run))).filter(isSuccess);
      for (const { job, id } of ran([...run.calls.values()])) {
        const scopes = ends.filter((end) => end.invocation_id === id).map(({ scope }) => scope);
        if (scopes.length === 1 && scopes[0] === targetOf(job).scope) continue;
        throw new Error(
          `The feed has the end of ${job.name} in the scopes ${JSON.stringify(scopes)}`,
        );
      }
    },
  },
];

/** The calls that have succeeded with a result of their own. */
function ran(calls: readonly Call[]): Call[] {
  return calls.filter(({ job, outcome }) => {
    return outcome?.status === 200 && outcome.text.includes(`"${job.name}"`);
  });
}

function streamOf({ isScoped, tenant }: Job): string {
  return isScoped ? `@${tenant}/log` : `log-${tenant}`;
}

/** A provider posts its callback twice at once, one of them packed, and then another body. */
export async function followLink(run: Run, path: string, call: Call): Promise<void> {
  const isEarly = !call.operations.has("cancel") && !run.isRestored;
  await run.pause(run.random.nextBelow(500));
  const { name } = call.job;
  const post = async (more: Parameters<Run["ask"]>[2]) =>
    (await run.ask("ingress", `POST ${path}`, more)).status;
  const isLate = isEarly && call.isCancelled === true && !call.operations.has("restart-as-new");
  const packed = { body: gzipSync(JSON.stringify(name)), headers: { "content-encoding": "gzip" } };
  const both = await Promise.all([post({ json: name }), post(packed)]);
  const isRefused = (status: number) => status === 409 || (run.isRestored && status === 404);
  const mayBeRefused = run.isRestored || mayBeStopped(run, call);
  const isRight = (status: number) =>
    status === 200 ? !isLate : mayBeRefused && isRefused(status);
  if (!both.every(isRight)) throw new Error(`The link of ${name} gets ${both}`);
  if (!both.includes(200)) return;
  const later = [await post({ json: "another" }), await post({ json: name })];
  if (`${later}` !== "409,200") throw new Error(`The used link of ${name} gets ${later}`);
}

interface Change {
  readonly type: string;
  readonly scope?: string;
  readonly failure?: object;
  readonly invocation_id?: string;
}

async function readFeed(run: Run): Promise<Change[]> {
  const changes: Change[] = [];
  for (let end = { cursor: "oldest", is_current: false } as FeedPageTrailer; !end.is_current;) {
    const { text } = await run.ask("admin", `GET /stet/change-feed/changes?cursor=${end.cursor}`);
    const lines = text.trimEnd().split("\n");
    end = JSON.parse(lines.pop() as string);
    changes.push(...lines.map((line) => JSON.parse(line)));
  }
  return changes;
}
