// stet-page.js is a copy of this module, which browsers load without a build step.
export * from "stet-library/page";
