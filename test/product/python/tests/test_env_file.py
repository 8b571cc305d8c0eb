"""`load_env` reads each form in which editors and shells save `.env`."""

import os
import sys
from pathlib import Path

import pytest
import stet

TEXT = "FIRST=é\nSET=file\nLAST=2\n"


@pytest.fixture(autouse=True)
def file(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("os.environ", {"SET": ""})
    return tmp_path / ".env"


def variables() -> list[str | None]:
    return [os.environ.get(name) for name in ("FIRST", "SET", "LAST")]


@pytest.mark.parametrize(
    "content",
    [
        *(
            (mark + TEXT).encode(encoding)
            for mark in ("", "\ufeff")
            for encoding in ("utf-8", "utf-16-le", "utf-16-be")
        ),
        *(TEXT.replace("\n", end).encode() for end in ("\r", "\r\n")),
        TEXT.replace("\nLAST", "\r\ufeffLAST").encode(),
        "# é\n".encode("latin-1") + TEXT.encode(),
    ],
)
def test_it_sets_the_variables_that_are_unset(file: Path, content: bytes) -> None:
    file.write_bytes(content)

    stet.load_env()

    assert variables() == ["é", "", "2"]


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        ("FIRST=1\nLAST=secreté".encode("latin-1"), "LAST has invalid bytes;"),
        (b"FIRST=1\n" + "LAST=2\r\n".encode("utf-16-le"), "mixes encodings"),
        ("FIRST=1\r\n".encode("utf-16") + b"LAST=22\n", "mixes encodings"),
        (TEXT.encode("utf-32"), "UTF-32"),
    ],
)
def test_a_damaged_file_is_refused(file: Path, content: bytes, reason: str) -> None:
    file.write_bytes(content)

    with pytest.raises(ValueError, match=reason):
        stet.load_env()

    assert variables() == [None, "", None]


def test_a_missing_file_or_a_folder_sets_nothing(file: Path) -> None:
    stet.load_env()
    file.mkdir()
    stet.load_env()

    assert variables() == [None, "", None]


def test_it_names_the_package_that_it_needs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "dotenv", None)

    with pytest.raises(ImportError, match="needs python-dotenv"):
        stet.load_env()
