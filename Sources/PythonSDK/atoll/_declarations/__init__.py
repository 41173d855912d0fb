"""Classes, decorators and the other names with which a Modal program declares its functions."""
