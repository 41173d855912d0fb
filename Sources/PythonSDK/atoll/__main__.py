"""`python -m atoll`."""

import sys

from ._cli import main

sys.exit(main())
