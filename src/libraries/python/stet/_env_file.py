"""Reads `.env` in each form in which editors and shells save it."""

import codecs
import io
import os
import re
from pathlib import Path


def load_env(path: str | os.PathLike[str] = ".env") -> None:
    """Sets the variables of a `.env` file, if there is one. Variables that are set already win.

    It needs the package `python-dotenv`. Unlike that package alone, it also reads a byte order
    mark and UTF-16. Call it before the code that reads the variables.

    Raises:
        ValueError: The file exists but is unreadable. No variable is set then.
    """
    try:
        import dotenv  # noqa: PLC0415
    except ImportError as error:
        raise ImportError("stet.load_env needs python-dotenv: add it to your packages") from error

    file = Path(path)
    # A folder of this name is usually a virtual environment.
    if not file.exists() or file.is_dir():
        return
    content = file.read_bytes()
    text = content.decode(_detect_encoding(content), errors="replace")
    # PowerShell's `>>` appends UTF-16 to a file in UTF-8, and other shells do the reverse.
    if "\0" in text or (content.endswith(b"\n") and not text.endswith("\n")):
        raise ValueError(f"Cannot read {file}: it mixes encodings, or is UTF-32; save it as UTF-8")
    # Files that were joined have a byte order mark at the start of each part.
    text = re.sub("(?m)^\ufeff", "", re.sub("\r\n?", "\n", text))
    # The error quotes no value, since that may be a secret. Invalid bytes in comments do no harm.
    for name, value in dotenv.dotenv_values(stream=io.StringIO(text), interpolate=False).items():
        if "\ufffd" in (value or ""):
            raise ValueError(f"Cannot read {file}: {name} has invalid bytes; save it as UTF-8")
    dotenv.load_dotenv(stream=io.StringIO(text))


def _detect_encoding(content: bytes) -> str:
    """No `.env` begins with NUL, so a zero among its first two bytes means UTF-16."""
    if content.startswith(codecs.BOM_UTF16_LE) or content[1:2] == b"\0":
        return "utf-16-le"
    return "utf-16-be" if content.startswith((codecs.BOM_UTF16_BE, b"\0")) else "utf-8"
