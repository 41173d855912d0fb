"""Worker processes, and the pools that run function calls in them."""
