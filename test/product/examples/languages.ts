/** Examples in other languages: how each folder is prepared, and how its programs start. */
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../../..");
/** Copies of the sources, and what is built of them. */
export const BUILT = join(ROOT, ".build", "examples");
const SOURCES = join(BUILT, "sources");

/** A command line. */
export interface Command {
  readonly program: string;
  readonly parameters: readonly string[];
}

/** A folder of examples. */
export interface Language {
  readonly name: string;
  readonly folder: string;
  /** Where code blocks of pages belong, so that they are compiled as well. */
  readonly page?: string;
  /** In order; they do nothing when all is in place. */
  readonly prepare: readonly Command[];
  readonly examples: readonly (Command & { readonly file: string })[];
}

function python(): Language {
  const folder = join(SOURCES, "python");
  const interpreter = join(BUILT, "python", "bin", "python");
  return {
    name: "python",
    folder,
    page: "page.py",
    prepare: [
      { program: "python3", parameters: ["-m", "venv", join(BUILT, "python")] },
      { program: interpreter, parameters: ["-m", "pip", "install", "-qr", "requirements.txt"] },
      { program: interpreter, parameters: ["page.py"] },
    ],
    examples: ["approval.py", "payment.py", "permit.py", "stream.py"].map((name) => {
      const file = join(folder, name);
      return { file, program: interpreter, parameters: [file] };
    }),
  };
}

function go(): Language {
  const folder = join(SOURCES, "go");
  const target = join(BUILT, "go");
  return {
    name: "go",
    folder,
    page: "page/main.go",
    prepare: [{ program: "go", parameters: ["build", "-o", `${target}/`, "./..."] }],
    examples: ["approval", "payment", "permit", "stream"].map((name) => {
      const file = join(folder, name, "main.go");
      return { file, program: join(target, name), parameters: [] };
    }),
  };
}

function java(): Language {
  const folder = join(SOURCES, "java");
  const target = join(BUILT, "java");
  const classPath = `${target}/classes:${target}/libraries/*`;
  return {
    name: "java",
    folder,
    page: "src/main/java/Greeter.java",
    prepare: [{ program: "mvn", parameters: ["-B", "-q", `-Dfolder=${target}`, "package"] }],
    examples: ["Approval", "Payment", "Permit", "Stream"].map((name) => ({
      file: join(folder, "src/main/java/examples", `${name}.java`),
      program: "java",
      parameters: ["-cp", classPath, `examples.${name}`],
    })),
  };
}

function kotlin(): Language {
  const folder = join(SOURCES, "kotlin");
  const target = join(BUILT, "kotlin");
  const classPath = `${target}/classes:${target}/libraries/*`;
  return {
    name: "kotlin",
    folder,
    prepare: [{ program: "mvn", parameters: ["-B", "-q", `-Dfolder=${target}`, "package"] }],
    examples: ["Approval", "Payment", "Permit", "Stream"].map((name) => ({
      file: join(folder, "src/main/kotlin", `${name}.kt`),
      program: "java",
      parameters: ["-cp", classPath, `${name.toLowerCase()}.${name}Kt`],
    })),
  };
}

function rust(): Language {
  const folder = join(SOURCES, "rust");
  const target = join(BUILT, "rust");
  return {
    name: "rust",
    folder,
    page: "src/bin/page.rs",
    prepare: [{ program: "cargo", parameters: ["build", "--target-dir", target] }],
    examples: ["approval", "payment", "permit", "stream"].map((name) => ({
      file: join(folder, "src/bin", `${name}.rs`),
      program: join(target, "debug", name),
      parameters: [],
    })),
  };
}

/** All but TypeScript, which `make integration` proves. */
export const LANGUAGES: readonly Language[] = [python(), go(), java(), kotlin(), rust()];
