/** What differs between the shops. Their READMEs have the commands to install and develop. */
export interface Shop {
  /** The file with the handlers. */
  readonly jobs: string;
  readonly schedule: string;
  /** The section of `docs/web-apps.md` that the run "manual" follows. */
  readonly heading: string;
  /** The start of `DATABASE_URL`, before the file's path. */
  readonly database: string;
  /**
   * Replacements in `jobs` that add a job without steps, which mails its due time. The variable
   * `DIGEST` names its service and handler, so that one build can stand for three.
   */
  readonly digest: Readonly<Record<string, string>>;
  readonly build?: string;
  /** The production server, which takes `--port`, and what it prints once it listens. */
  readonly start: string;
  readonly ready: string;
}

export const SHOPS: Readonly<Record<string, Shop>> = {
  nextjs: {
    jobs: "lib/jobs.ts",
    schedule: "Shop.payOut",
    heading: "Next.js",
    database: "file:",
    digest: {
      "export const services = [": `const [name, handler] = process.env.DIGEST?.split("/") ?? [];
const schedule = { every: { seconds: 2 }, overlap: "queue-all", catchUp: "all" } as const;
const digest = () => stet.service({ name, scope: "none", handlers: {
  [handler]: stet.handler({ schedule }, async (context) => {
    const due = String(context.request().headers.get("stet-due"));
    await post("/mails", due, { subject: "Digest", handler });
  }),
} });
export const services = [...(name ? [digest()] : []), `,
    },
    build: "npm run build",
    start: "node_modules/.bin/next start",
    ready: "Ready in",
  },
  fastapi: {
    jobs: "jobs.py",
    schedule: "Shop.pay_out",
    heading: "Django",
    database: "sqlite:///",
    digest: {
      "services = (": `import os
digests = []
if os.environ["DIGEST"]:
    name, handler = os.environ["DIGEST"].split("/")
    digests.append(stet.Service(name, scope="none"))
    schedule = stet.Schedule(every=timedelta(seconds=2), overlap="queue-all", catch_up="all")
    @digests[0].handler(name=handler, schedule=schedule)
    def digest(ctx: stet.Context) -> None:
        post("/mails", ctx.request().headers["stet-due"], {"subject": "Digest", "handler": handler})
services = (*digests, `,
    },
    start: ".venv/bin/python -m uvicorn main:app --env-file .env",
    ready: "Uvicorn running",
  },
};
