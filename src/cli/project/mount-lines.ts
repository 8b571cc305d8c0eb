/** The lines with which an app serves its handlers, for each framework. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Language } from "../new-command.ts";
import { type AppFiles, listNodePackages, listPythonPackages } from "./app-files.ts";

export interface Mount {
  /** It is null for an app without a known framework, which serves handlers on their own port. */
  readonly framework: string | null;
  /** Where the lines go. */
  readonly place: string;
  readonly lines: readonly string[];
  /** What starts the app with a node. */
  readonly command: string;
}

const importMount = (name: string): string => `import { ${name} } from "stet-library/mount";`;

/** The key is the name of the framework's package. */
const MOUNTS: Readonly<Record<Language, Readonly<Record<string, Mount>>>> = {
  typescript: {
    next: {
      framework: "Next.js",
      place: "app/api/stet/[...path]/route.ts",
      lines: [importMount("nextRoute"), "export const { GET, POST } = nextRoute({ services });"],
      command: "stet dev",
    },
    express: {
      framework: "Express",
      place: "your app, before its body parsers",
      lines: [importMount("expressRoute"), 'app.use("/api/stet", expressRoute({ services }));'],
      command: "stet dev",
    },
    hono: {
      framework: "Hono",
      place: "your app",
      lines: [importMount("honoRoute"), 'app.all("/api/stet/*", honoRoute({ services }));'],
      command: "stet dev",
    },
  },
  python: {
    django: {
      framework: "Django",
      place: "urls.py",
      lines: ["import stet", "urlpatterns += [stet.django_path(services)]"],
      command: "stet dev -- python manage.py runserver",
    },
    fastapi: {
      framework: "FastAPI",
      place: "your app",
      lines: ["import stet", 'app.mount("/api/stet", stet.asgi(services))'],
      command: "stet dev -- uvicorn main:app --reload",
    },
  },
};
const WORKERS: Readonly<Record<Language, Mount>> = {
  typescript: {
    framework: null,
    place: "a program of its own",
    lines: ['import { serve } from "stet-library/serve";', "await serve({ services });"],
    command: "stet dev",
  },
  python: {
    framework: null,
    place: "a program of its own, which needs the package hypercorn",
    lines: ["import stet", "stet.serve(services)"],
    command: "stet dev -- python app.py",
  },
};

/** Returns a mount for each framework that the app uses, or else the lines of a worker. */
export function findMounts(app: AppFiles, language: Language): readonly Mount[] {
  const has = (path: string): boolean => existsSync(join(app.folder, path));
  const packages = language === "python" ? listPythonPackages(app) : listNodePackages(app);
  const found = Object.entries(MOUNTS[language]).flatMap(([name, mount]) => {
    // A Django app often lists its packages in files that requirements.txt only includes.
    if (!packages.includes(name) && !(name === "django" && has("manage.py"))) return [];
    // Next.js ignores the routes in `src` once there is a folder `app` beside it.
    const isInSrc = name === "next" && !has("app") && (has("src/app") || has("src/pages"));
    return [isInSrc ? { ...mount, place: `src/${mount.place}` } : mount];
  });
  const mounts = found.length > 0 ? found : [WORKERS[language]];
  // A compiler takes `import` in any package. Next.js has one, even for JavaScript.
  const isCompiled = has("tsconfig.json") || packages.includes("next");
  const isCommonJs = language === "typescript" && app.packageJson?.type !== "module" && !isCompiled;
  return isCommonJs ? mounts.map(toCommonJs) : mounts;
}

/** Rewrites the lines for CommonJS, which has neither `import` nor `await` at the top level. */
function toCommonJs(mount: Mount): Mount {
  const lines = mount.lines.map((line) =>
    line.replace(/^import (.*) from (.*);$/, "const $1 = require($2);").replace(/^await /, ""),
  );
  return { ...mount, lines };
}
