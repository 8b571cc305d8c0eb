"""Writes the Python library's signatures as JSON, for `signatures-page.ts`.

It parses the source and does not import it, so it needs no SDK.
"""

import ast
import functools
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

Function = ast.FunctionDef | ast.AsyncFunctionDef
# Only the library creates objects of the other plain classes.
CONSTRUCTED = {"Service", "State", "VirtualObject", "Workflow", "_BaseClient"}
printed: set[tuple[Path, str]] = set()


@functools.cache
def parse(path: Path) -> list[ast.stmt]:
    return ast.parse(path.read_text(encoding="utf-8")).body


def name_of(node: ast.stmt) -> str:
    if isinstance(node, ast.Assign):
        return ast.unparse(node.targets[0])
    if isinstance(node, ast.AnnAssign):
        return ast.unparse(node.target)
    if isinstance(node, ast.TypeAlias):
        return node.name.id
    return getattr(node, "name", "")


def locate(path: Path, name: str) -> Path | None:
    """Returns the file that defines a name, or None if that is outside the library."""
    for node in parse(path):
        if name_of(node) == name:
            return path
        is_relative = isinstance(node, ast.ImportFrom) and node.level > 0 and node.module
        if is_relative and any(alias.name == name for alias in node.names):
            return locate(path.parents[node.level - 1] / f"{node.module}.py", name)
    return None


def has(node: Function | ast.ClassDef, decorator: str) -> bool:
    return any(decorator in ast.unparse(each) for each in node.decorator_list)


def print_functions(nodes: list[ast.stmt]) -> Iterator[str]:
    functions = [node for node in nodes if isinstance(node, Function)]
    overloaded = {node.name for node in functions if has(node, "overload")}
    for node in functions:
        if node.name in overloaded and not has(node, "overload"):
            continue
        if has(node, "property"):
            yield f"{node.name}: {ast.unparse(node.returns)}"
            continue
        if has(node, "asynccontextmanager"):
            yield "@asynccontextmanager"
        keyword = "async def" if isinstance(node, ast.AsyncFunctionDef) else "def"
        parameters = re.sub(r"^self(: [^,]+)?(, |$)", "", ast.unparse(node.args))
        parameters = re.sub(r"\*\*\w+: Unpack\[(\w+).*", r"**\1", parameters)
        result = f" -> {ast.unparse(node.returns)}".removesuffix(" -> None")
        yield f"{keyword} {node.name}({parameters}){result}"


def print_field(node: ast.AnnAssign) -> str:
    text = ast.unparse(node).replace(" = ", "=")
    return text.replace("_: KW_ONLY", "*").removesuffix("=field(repr=False)")


def print_class(node: ast.ClassDef) -> Iterator[str]:
    # Some methods stand under `if TYPE_CHECKING`.
    body = [it for each in node.body for it in (each.body if isinstance(each, ast.If) else [each])]
    shown = "[a-z]|__init__" if node.name in CONSTRUCTED else "[a-z]|_$"
    public = [each for each in body if re.match(shown, name_of(each))]
    fields = [print_field(each) for each in public if isinstance(each, ast.AnnAssign)]
    methods = list(print_functions(public))
    bases = [ast.unparse(each).split("[")[0] for each in node.bases]
    bases = [each for each in bases if each not in ("Generic", "Protocol", "TypedDict")]
    if any(each.arg == "total" for each in node.keywords):
        yield f"{node.name} = {{{', '.join([*fields, *(f'**{base}' for base in bases)])}}}"
    elif has(node, "dataclass") and not methods and not bases:
        yield f"{node.name}({'*, ' if has(node, 'kw_only') else ''}{', '.join(fields)})"
    else:
        if node.name.endswith("Error") and not fields:
            fields = re.findall(r"self\.([a-z]\w*(?:: [^=\n]+)?) = ", ast.unparse(node))
        yield f"class {node.name}({', '.join(bases)})".removesuffix("()")
        yield from (f"  {line}" for line in [*dict.fromkeys(fields), *methods])


def print_name(path: Path, name: str) -> Iterator[str]:
    """Prints a definition, and then those types of the library that it is the first to name."""
    printed.add((path, name))
    nodes = [node for node in parse(path) if name_of(node) == name]
    if isinstance(nodes[0], ast.ClassDef):
        lines = list(print_class(nodes[0]))
    elif isinstance(nodes[0], Function):
        lines = list(print_functions(nodes))
    else:
        # A call defines a type variable.
        lines = [] if isinstance(nodes[0].value, ast.Call) else [ast.unparse(nodes[0])]
    yield from (line.replace(" | None=None", "=None") for line in lines)
    for used in re.findall(r"(?<![.\w])_?[A-Z]\w+", " ".join(lines)):
        if (source := locate(path, used)) and (source, used) not in printed:
            yield from print_name(source, used)


def print_module(module: str) -> Iterator[str]:
    path = Path(sys.argv[1], *module.split("."), "__init__.py")
    exported = next(node.value for node in parse(path) if name_of(node) == "__all__")
    sources = [(locate(path, name), name) for name in ast.literal_eval(exported)]
    own = [(source, name) for source, name in sources if source]
    printed.update(own)
    for source, name in own:
        yield ""
        yield from print_name(source, name)
    yield ""
    for node in parse(path):
        if isinstance(node, ast.ImportFrom) and node.level == 0:
            yield ast.unparse(node)


json.dump({name: list(print_module(name)) for name in ("stet", "stet.testing")}, sys.stdout)
