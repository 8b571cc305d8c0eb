"""Loads `.env`. The app imports this before the modules that read variables."""

import stet

stet.load_env()
