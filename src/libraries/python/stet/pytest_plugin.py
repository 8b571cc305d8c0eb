"""The fixture `stet_server`, which pytest finds by an entry point."""

import pkgutil
from collections.abc import Iterator

import pytest

from ._app import create_app
from ._ingress_url import VARIABLE
from .testing import Server
from .testing._processes import running_server, serving

_IS_USED = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini(
        "stet_app", "the list of services, or the app, that stet_server serves: module:name"
    )
    parser.addini("stet_flags", "flags of stet test-server, such as --always-replay", type="args")


@pytest.fixture(scope="session")
def stet_app(pytestconfig: pytest.Config) -> object:
    """The services, or their app. Set the option `stet_app`, or override this fixture."""
    name = pytestconfig.getini("stet_app")
    if not name:
        example = 'stet_app = "app:services" under [tool.pytest.ini_options] in pyproject.toml'
        pytest.fail(f"Name the list of services for stet_server: {example}", pytrace=False)
    return pkgutil.resolve_name(name)


@pytest.fixture(scope="session")
def _stet_process(stet_app: object, pytestconfig: pytest.Config) -> Iterator[Server]:
    rules = pytestconfig.rootpath / "rules.toml"
    flags = [f"--rules-file={rules}"] if rules.exists() else []
    flags += pytestconfig.getini("stet_flags")
    app = create_app(stet_app) if isinstance(stet_app, list | tuple) else stet_app
    with serving(app) as url, running_server([f"--deployment={url}", *flags]) as server:
        yield server


@pytest.fixture
def stet_server(
    _stet_process: Server, pytestconfig: pytest.Config, monkeypatch: pytest.MonkeyPatch
) -> Server:
    """An empty server with the project's services and rules, whose time the test controls."""
    # A developer's own server must not get the drafts of a test, or the calls of the app's client.
    monkeypatch.setenv(VARIABLE, _stet_process.ingress)
    if pytestconfig.stash.get(_IS_USED, False):
        _stet_process.reset()
    pytestconfig.stash[_IS_USED] = True
    return _stet_process
