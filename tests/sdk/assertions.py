"""The same as assertions.rs, with the real Python SDK, which declares no assertion that it does not reach."""

import sys

from antithesis import assertions, random

stock = 1 - len(sys.argv)
print("random", random.get_random())
assertions.always(stock >= 0, "in stock", {"stock": stock})
assertions.sometimes(stock > 9, "plenty", {})
