"""The fixture `stet_server`, which pytest finds by an entry point."""
