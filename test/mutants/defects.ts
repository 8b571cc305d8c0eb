// Finds the small defects that a source file can have, and rewrites it with a switch for each.
import { hash } from "node:crypto";
import { parseAst } from "vitest/node";

export interface Defect {
  /** The id stays the same when other lines of the file change. */
  readonly id: string;
  readonly file: string;
  readonly line: number;
  readonly start: number;
  readonly end: number;
  /** The expression that takes the place of the original. A removed statement has none. */
  readonly replacement: string | undefined;
  readonly description: string;
}

type Child = "left" | "right" | "test" | "argument" | "callee" | "expression";
/** A node of ESTree. Its type says which of the other fields it has. */
interface Syntax extends Readonly<Record<Child, Syntax>> {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly operator: string;
  readonly alternate: Syntax | null;
}
type Change = readonly [node: Syntax, replacement: string | undefined];
type TextOf = (node: Syntax) => string;

const OPERATORS: Readonly<Record<string, string>> = {
  "<": "<=",
  "<=": "<",
  ">": ">=",
  ">=": ">",
  "===": "!==",
  "!==": "===",
  "+": "-",
  "-": "+",
  "*": "/",
  "/": "*",
  "%": "*",
  "&&": "||",
  "||": "&&",
};
const LOG = /(log|logger|logSink|console)\??\.(trace|debug|info|warn|error)$/i;
const ASSERTION = /^assert(Never)?$/;
/** These expressions need parentheses as operands. */
const COMPOUND = /^(Binary|Logical|Conditional|Assignment|Sequence|Yield|Arrow|TSAs|TSSatisfies)/;
const SHOWN_MAX = 160;

export function findDefects(file: string, source: string): Defect[] {
  const text: TextOf = ({ start, end }) => source.slice(start, end);
  const changes: Change[] = [];
  const visit = (node: Syntax, parent: Syntax, isInFunction: boolean): void => {
    if (isExempt(node, text)) return;
    if (isInFunction) changes.push(...changesOf(node, parent, text));
    for (const child of Object.values(node).flat()) {
      if (typeof child?.type !== "string") continue;
      visit(child, node, isInFunction || node.type.includes("Function"));
    }
  };
  const program = parseAst(source, { lang: "ts" }, file) as unknown as Syntax;
  visit(program, program, false);

  const lines = source.split("\n");
  const lineEnds = [...source.matchAll(/\n|$/g)].map(({ index }) => index);
  const repeats = new Map<string, number>();
  return changes.map(([node, replacement]) => {
    const { start, end } = node;
    const line = lineEnds.findIndex((lineEnd) => start < lineEnd) + 1;
    const description = `${shown(text(node))}  ->  ${shown(replacement ?? "(removed)")}`;
    const key = `${file} ${lines[line - 1]?.trim()} ${description}`;
    repeats.set(key, (repeats.get(key) ?? 0) + 1);
    const id = hash("sha1", `${key} ${repeats.get(key)}`).slice(0, 10);
    return { id, file, line, start, end, replacement, description };
  });
}

/** Tests need not pin the wording of logs and messages, and cannot make an assertion fail. */
function isExempt(node: Syntax, text: TextOf): boolean {
  switch (node.type) {
    case "ExpressionStatement":
    case "ChainExpression":
      return isExempt(node.expression, text);
    case "CallExpression":
      return LOG.test(text(node.callee)) || ASSERTION.test(text(node.callee));
    case "NewExpression":
      return text(node.callee).endsWith("Error");
    case "TemplateLiteral":
      return text(node)
        .replace(/\$\{[^}]*\}/g, "")
        .includes(" ");
    default:
      return node.type === "TSLiteralType";
  }
}

function changesOf(node: Syntax, parent: Syntax, text: TextOf): Change[] {
  const operand: TextOf = (each) => (COMPOUND.test(each.type) ? `(${text(each)})` : text(each));
  const { left, right, operator, test } = node;
  // The statement around a whole condition already negates it.
  const isCondition = parent.test === node && /^(If|Conditional)/.test(parent.type);
  switch (node.type) {
    case "BinaryExpression":
    case "LogicalExpression": {
      const other = OPERATORS[operator];
      if (other === undefined || joinsText(node, text)) return [];
      if (isCondition && operator.endsWith("==")) return [];
      const swapped: Change = [node, `${operand(left)} ${other} ${operand(right)}`];
      if (node.type === "BinaryExpression") return [swapped];
      return [swapped, [node, text(left)], [node, text(right)]];
    }
    case "IfStatement":
    case "ConditionalExpression": {
      const negated: Change = [test, `!${operand(test)}`];
      return node.alternate === null ? [negated, [test, "false"]] : [negated];
    }
    case "UnaryExpression":
      return operator === "!" && !isCondition ? [[node, `!${text(node)}`]] : [];
    case "CallExpression": {
      const [, name] = /^Math\.(min|max)$/.exec(text(node.callee)) ?? [];
      if (name === undefined) return [];
      return [[node, text(node).replace(name, name === "min" ? "max" : "min")]];
    }
    case "ExpressionStatement":
      return text(node).startsWith("super(") ? [] : [[node, undefined]];
    default:
      return [];
  }
}

function joinsText(node: Syntax, text: TextOf): boolean {
  if (node.type.endsWith("Literal")) return /^["'`]/.test(text(node));
  if (node.type !== "BinaryExpression" || node.operator !== "+") return false;
  return joinsText(node.left, text) || joinsText(node.right, text);
}

function shown(code: string): string {
  const line = code.replace(/\s+/g, " ");
  return line.length > SHOWN_MAX ? `${line.slice(0, SHOWN_MAX)}...` : line;
}

/** Puts each defect behind a call of `$isPlanted` with its index, counted from `first`. */
export function withSwitches(source: string, defects: readonly Defect[], first: number): string {
  const outerFirst = defects
    .map((defect, index) => ({ ...defect, call: `$isPlanted(${first + index})` }))
    .sort((left, right) => left.start - right.start || right.end - left.end);
  let next = 0;
  const rewrite = (from: number, to: number): string => {
    let result = "";
    let position = from;
    for (let each = outerFirst[next]; each && each.start < to; each = outerFirst[next]) {
      next++;
      const { start, end, call, replacement } = each;
      const original = rewrite(start, end);
      result += source.slice(position, start);
      result +=
        replacement === undefined
          ? `{ if (!${call}) ${original} }`
          : `(${call} ? (${replacement}) : (${original}))`;
      position = end;
    }
    return result + source.slice(position, to);
  };
  return rewrite(0, source.length);
}
