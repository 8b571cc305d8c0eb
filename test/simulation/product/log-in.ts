/** End users get their signed tokens from a backend, and keep them through faults and restores. */
import type { Job } from "./job.ts";
import type { Answer, Run } from "./run.ts";
import { perRun } from "./scene.ts";

const sessionsOf = perRun(() => new Map<string, { token: string; expires_at: string }>());

/** Asks the ingress as the job's end user, or as the backend if the job has none. */
export async function askAs(
  run: Run,
  client: Pick<Job, "user" | "tenant" | "isScoped"> & { readonly keys?: readonly string[] },
  line: string,
  more: Parameters<Run["ask"]>[2] = {},
): Promise<Answer> {
  // Users share their tenant's objects, so the token's limits do not keep their calls apart.
  const { user, tenant, isScoped, keys = ["*"] } = client;
  if (user === undefined) return run.ask("ingress", line, more);
  const json = { user, keys, ...(isScoped && { scope: tenant }) };
  const [sessions, name] = [sessionsOf(run), JSON.stringify(json)];
  let session = sessions.get(name);
  if (session === undefined) {
    const { status, text } = await run.ask("ingress", "POST /stet.tokens", { json });
    if (status !== 201) throw new Error(`The login of ${user} gets ${status} ${text}`);
    session = JSON.parse(text) as { token: string; expires_at: string };
    sessions.set(name, session);
  }
  const answer = await run.ask("ingress", line, { ...more, token: session.token });
  if (answer.status !== 401 || run.world.wallMs < Date.parse(session.expires_at)) return answer;
  sessions.delete(name);
  return askAs(run, client, line, more);
}
