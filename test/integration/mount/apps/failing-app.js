// An app of `failing-app.test.ts`: node failing-app.js PORT. It prints each effect.
import { once } from "node:events";
import * as Sentry from "@sentry/node";
import express from "express";
import * as stet from "../../../../src/libraries/handlers/index.ts";
import { expressRoute } from "../../../../src/libraries/mount/index.ts";

const print = (line) => void process.stdout.write(`${line}\n`);

Sentry.init({ dsn: process.env.SENTRY_DSN });

function onError(error, { service, handler, invocationId, isFinal }) {
  const tags = { job: `${service}/${handler}`, invocation: invocationId };
  const level = isFinal ? "error" : "warning";
  // Without the fingerprint, Sentry drops the last failure as a duplicate of the one before.
  Sentry.captureException(error, { tags, level, fingerprint: ["{{ default }}", level] });
  return Sentry.flush(2000);
}

function postWebhook() {
  throw new RangeError("no answer", { cause: new Error("refused") });
}

async function waitForKill({ signal }) {
  print("waits");
  await once(signal, "abort");
}

const onFailure = (context, id, { message }) =>
  context.step("mark", () => print(`marked ${id}: ${message}`));

const jobs = stet.service({
  name: "Failing",
  scope: "none",
  retry: { maxAttempts: 2, initialInterval: { milliseconds: 20 } },
  onError,
  handlers: {
    step: (context) => context.step("post", postWebhook),
    code: async () => postWebhook(),
    crash: stet.handler({ retry: { maxAttempts: 1 }, onFailure }, (context) =>
      context.step("render", waitForKill),
    ),
  },
});

function noteAnswer(request, response, next) {
  const before = request.socket.bytesWritten;
  const timer = setInterval(
    () => request.socket.bytesWritten > before && print("has answered"),
    200,
  );
  response.once("close", () => clearInterval(timer));
  next();
}

express()
  .use("/api/stet/invoke/Failing/crash", noteAnswer)
  .use("/api/stet", expressRoute({ services: [jobs] }))
  .listen(Number(process.argv[2]), "127.0.0.1", () => print("listens"));
