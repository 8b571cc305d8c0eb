// `instrumented.test.ts` loads this with --import, as Sentry's manual says. Reports are printed.
import process from "node:process";
import { TracerProvider } from "@opentelemetry/sdk-trace";
import * as Sentry from "@sentry/node";

const print = (line) => void process.stdout.write(`${line}\n`);

Sentry.init({
  dsn: "http://key@127.0.0.1/1",
  tracesSampleRate: 1,
  transport: () => ({ send: async () => ({}), flush: async () => true }),
  beforeSend(event) {
    print(`Sentry has ${event.exception.values[0].value}`);
    return event;
  },
});

const tracer = new TracerProvider().getTracer("app");

globalThis.spans = {
  sentry: (work) => Sentry.startSpan({ name: "work" }, work),
  otel: (work) =>
    tracer.startActiveSpan("work", async (span) => {
      try {
        return await work();
      } finally {
        span.end();
      }
    }),
};
