"""The storage behind `Dict` and `Queue`."""
