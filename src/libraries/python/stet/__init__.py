"""Typed access to the features of Stet, for handlers of the official Restate SDK."""
