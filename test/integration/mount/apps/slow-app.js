// An app of `typescript-hosts.test.ts`: slow-app.js Express|Hono|Bun PORT.
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "@hono/node-server";
import express from "express";
import { Hono } from "hono";
import * as stet from "../../../../src/libraries/handlers/index.ts";
import { expressRoute, honoRoute } from "../../../../src/libraries/mount/index.ts";

const [name, port] = process.argv.slice(2);
const print = (line) => void process.stdout.write(`${line}\n`);

function work(seconds) {
  print("starts");
  return sleep(seconds * 1000, "done");
}

const handlers = {
  step: (context, seconds) => context.step("work", () => work(seconds)),
  code: (_, seconds) => work(seconds),
};
const services = [stet.service({ name, scope: "none", handlers })];
const { fetch } = new Hono().all("/*", honoRoute({ services }));
const options = { fetch, port: Number(port), hostname: "127.0.0.1" };

if (name === "Bun") globalThis.Bun.serve(options);
else if (name === "Hono") serve(options);
else express().use(expressRoute({ services })).listen(options.port, options.hostname);
