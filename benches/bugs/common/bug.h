// `BUG=name` in the environment enables one bug. Without the branches that call bug(), each server is meant to be correct.
#pragma once
#include <stdbool.h>
#include <string.h>

extern const char *enabled_bug;

// score.py finds the bugs by these calls, so the name must be a literal.
static inline bool bug(const char *name) { return !strcmp(enabled_bug, name); }
