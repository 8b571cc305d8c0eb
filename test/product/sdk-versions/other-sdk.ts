// With `--import`, this makes Node load the SDK from the folder in OTHER_SDK.
import { registerHooks } from "node:module";
import process from "node:process";
import { pathToFileURL } from "node:url";

const parentURL = pathToFileURL(`${process.env["OTHER_SDK"]}/`).href;

registerHooks({
  resolve: (name, context, next) =>
    next(name, /^@restatedev\/restate-sdk($|\/)/.test(name) ? { ...context, parentURL } : context),
});
