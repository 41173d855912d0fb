"""Images: their steps, and the cached environments that are built from them."""
