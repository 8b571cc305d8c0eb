// Prints the two pages with the library's signatures. Each language's own parser reads the source.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { type Node, SyntaxKind } from "typescript/ast";
import * as is from "typescript/ast/is";
import { createFileSystemLayer } from "typescript/fs";
import {
  API,
  type Symbol as CompilerSymbol,
  NodeBuilderFlags,
  type Project,
  type Signature,
  SymbolFlags,
  type Type,
} from "typescript/sync";
import manifest from "../../../deploy/packages/library/manifest.json" with { type: "json" };
import { ROOT } from "../source-files.ts";
import { wrap } from "./markdown.ts";

const LIBRARIES = join(ROOT, "src/libraries");
const COLUMNS = 100;
const FULL = NodeBuilderFlags.InTypeAlias | NodeBuilderFlags.NoTruncation;

export function signaturesPage(): string {
  const modules = Object.entries(manifest.exports).flatMap(([path, files]) => {
    const folder = /types\/([\w-]+)\/index/.exec(JSON.stringify(files))?.[1];
    if (folder === undefined) return [];
    return { name: join(manifest.name, path), file: join(LIBRARIES, folder, "index.ts") };
  });
  // This project exists only in memory. It loads less than the server's would.
  const path = join(ROOT, "tsconfig.signatures.json");
  const settings = JSON.stringify({
    extends: "./tsconfig.json",
    compilerOptions: { lib: ["ES5"], types: [] },
    files: modules.map(({ file }) => file),
    include: [],
  });
  const fileSystem = createFileSystemLayer([[path, settings]]);
  const compiler = new API({ cwd: ROOT });
  try {
    const snapshot = compiler.createSnapshot({ openProjects: [path], fileSystem });
    const project = snapshot.getConfiguredProject(path) as Project;
    const printer = new Printer(project);
    return [
      "# Library signatures",
      wrap(
        "This page is generated from the source. The [reference](library.md) explains the " +
          "options. This page omits `readonly`, most type parameters, and " +
          "computed types, which your editor shows. `restate` is the SDK.",
      ),
      ...modules.map(({ name, file }) => section(name, printer.printModule(file))),
    ].join("\n\n");
  } finally {
    compiler.close();
  }
}

export function pythonSignaturesPage(): string {
  const words = [join(import.meta.dirname, "signatures.py"), join(LIBRARIES, "python")];
  const modules: Record<string, string[]> = JSON.parse(String(execFileSync("python3", words)));
  return [
    "# Python library signatures",
    wrap(
      "This page is generated from the source. The [reference](library-python.md) explains the " +
        "options. This page omits `self`, and `| None` before the default `None`. A dataclass " +
        "appears as its constructor. Braces hold optional keywords, and " +
        "`**Name` stands for the fields of that type. `restate` is the SDK.",
    ),
    ...Object.entries(modules).map(([name, lines]) => section(name, lines)),
  ].join("\n\n");
}

function section(module: string, lines: readonly string[]): string {
  const code = lines
    .join("\n")
    .trim()
    .split("\n")
    .map((line) => breakLine(line))
    .join("\n");
  return `## \`${module}\`\n\n\`\`\`text\n${code}\n\`\`\``;
}

/** Breaks a long line late, but avoids breaks deep inside brackets. */
function breakLine(line: string, indent = " ".repeat(line.search(/\S|$/) + 4)): string {
  if (line.length <= COLUMNS) return line;
  const score = (index: number) => {
    const before = line.slice(0, index);
    const depth = before.split(/[(<[{]/).length - before.split(/[)\]}]|(?<![=-])>/).length;
    return index - 40 * depth - (before.endsWith("|") ? 40 : 0);
  };
  const spaces = line.slice(0, COLUMNS + 1).matchAll(/(?<=[,;&|]|\):) | (?=->|extends)/g);
  const [best] = Array.from(spaces, ({ index }) => index)
    .filter((index) => index > indent.length)
    .sort((left, right) => score(right) - score(left));
  if (best === undefined) return line;
  return `${line.slice(0, best)}\n${breakLine(indent + line.slice(best + 1), indent)}`;
}

/** Prints each export once, followed by those types of the library that it is the first to name. */
class Printer {
  readonly #project: Project;
  readonly #printed = new Set<CompilerSymbol>();
  #exported: readonly CompilerSymbol[] = [];

  constructor(project: Project) {
    this.#project = project;
  }

  printModule(file: string): string[] {
    const { checker, program } = this.#project;
    const module = checker.getSymbolAtLocation(program.getSourceFile(file) as Node);
    this.#exported = checker
      .getExportsOfModule(module as CompilerSymbol)
      .map((symbol) => this.#resolve(symbol))
      .toSorted((left, right) => left.name.localeCompare(right.name, "en"));
    const ofSdk = this.#exported.filter((symbol) => !isOwn(symbol)).map(({ name }) => name);
    const lines = this.#exported.filter(isOwn).flatMap((symbol) => this.#printSymbol(symbol));
    if (ofSdk.length === 0) return lines;
    return [...lines, `\nexport { ${ofSdk.join(", ")} } from "@restatedev/restate-sdk"`];
  }

  #resolve(symbol: CompilerSymbol): CompilerSymbol {
    const isAlias = (symbol.flags & SymbolFlags.Alias) !== 0;
    return isAlias ? this.#project.checker.getAliasedSymbol(symbol) : symbol;
  }

  /** Returns the result's type of a function that does not declare it. */
  #infer(node: Node): string {
    if (!is.isFunctionDeclaration(node) || node.type !== undefined) return "";
    const { checker } = this.#project;
    const signature = checker.getSignatureFromDeclaration(node) as Signature;
    return `: ${checker.typeToString(checker.getReturnTypeOfSignature(signature) as Type)}`;
  }

  #printSymbol(symbol: CompilerSymbol): string[] {
    this.#printed.add(symbol);
    const isExported = this.#exported.includes(symbol);
    const nodes = symbol.declarations.map((handle) => handle.resolve(this.#project) as Node);
    // The last declaration of an overloaded function is its implementation.
    if (nodes.length > 1 && nodes.every(is.isFunctionDeclaration)) nodes.pop();
    const prefix = isExported ? "export " : "";
    if (nodes.some(isComputed)) {
      const { checker } = this.#project;
      const value = checker.typeToString(checker.getDeclaredTypeOfSymbol(symbol), undefined, FULL);
      const isChoice = value.startsWith('"');
      const line = `${prefix}type ${symbol.name} = ${isChoice ? value : "…"}`;
      if (isExported) return ["", line];
      return isChoice ? [line] : [];
    }
    const names: Node[] = [];
    const lines = nodes.map((node) => prefix + printDeclaration(node, names) + this.#infer(node));
    for (const found of this.#project.checker.getSymbolAtLocation(names)) {
      const type = found && this.#resolve(found);
      if (type === undefined || !isOwn(type) || type.flags & SymbolFlags.TypeParameter) continue;
      if (this.#printed.has(type) || this.#exported.some(({ name }) => name === type.name))
        continue;
      lines.push(...this.#printSymbol(type));
    }
    return isExported ? ["", ...lines] : lines;
  }
}

function isOwn({ declarations }: CompilerSymbol): boolean {
  return declarations.some(({ path }) => !path.includes("/node_modules/"));
}

function isComputed(node: Node): boolean {
  const computes = [is.isConditionalTypeNode, is.isMappedTypeNode, is.isIndexedAccessTypeNode];
  if (!is.isTypeAliasDeclaration(node)) return false;
  return node.name.text.endsWith("Of") || computes.some((test) => test(node.type));
}

/** Gives each member a line if one is a method, and puts any other declaration on one line. */
function printDeclaration(node: Node, names: Node[]): string {
  if (is.isVariableDeclaration(node)) return `const ${node.getText().split(" = ")[0]}`;
  const hasMembers = is.isInterfaceDeclaration(node) || is.isClassDeclaration(node);
  const members: Node[] = hasMembers ? [...node.members] : [];
  const text = compact(printNode(node, names));
  if (!members.some(is.isMethodSignatureDeclaration)) return text;
  const lines = members.map((member) => `  ${compact(printNode(member, []))}`);
  return [text.slice(0, text.indexOf("{") + 1), ...lines, "}"].join("\n");
}

/** Returns the part of a node's source that a caller needs, and adds its types to `names`. */
function printNode(node: Node, names: Node[]): string {
  if (is.isBlock(node) || is.isConstructorDeclaration(node)) return "";
  if (node.kind === SyntaxKind.ExportKeyword || node.kind === SyntaxKind.AsyncKeyword) return "";
  if (is.isPropertyDeclaration(node) && node.type === undefined) return "";
  if (is.isTypeParameterDeclaration(node) && !is.isMappedTypeNode(node.parent)) {
    return is.isSignatureDeclaration(node.parent) ? "" : node.name.text;
  }
  if (is.isConditionalTypeNode(node) && !is.isParenthesizedTypeNode(node.parent)) return "…";
  if (is.isObjectBindingPattern(node)) return "options";
  if (is.isExpressionWithTypeArguments(node)) names.push(node.expression);
  if (is.isTypeReferenceNode(node)) {
    const isWrapper = ["NoInfer", "Readonly"].includes(node.typeName.getText());
    if (isWrapper) return printNode(node.typeArguments?.[0] as Node, names);
    names.push(node.typeName);
  }
  const { text } = node.getSourceFile();
  let printed = "";
  let position = node.getStart();
  node.forEachChild((child) => {
    const gap = text.slice(position, child.getStart()).replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, "");
    printed += gap + printNode(child, names);
    position = child.end;
  });
  return printed + text.slice(position, node.end);
}

function compact(code: string): string {
  return code
    .replaceAll(/\breadonly |<[\s,]*>/g, "")
    .replaceAll(/(?<=[=:(<]|=>)\s+\|/g, "")
    .replaceAll(/\s+/g, " ")
    .replaceAll(/(?<=[(<[{]) |[,;]? (?=[)>\]}])|;$/g, "")
    .trim();
}
