"""The parts of `atoll.fsspec.AtollFileSystem`."""
