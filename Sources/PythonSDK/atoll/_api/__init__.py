"""The HTTP API: transport, catalog and file operations. Everything here blocks."""
