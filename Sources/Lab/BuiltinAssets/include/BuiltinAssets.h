// The region maps, scenarios and workloads of simulations/, embedded in the program.
#pragma once
#include <stddef.h>

typedef struct {
    /// A folder of simulations/, such as "scenarios".
    const char *_Nonnull folder;
    /// The file's name without ".yaml".
    const char *_Nonnull name;
    /// UTF-8, terminated by NUL.
    const unsigned char *_Nonnull text;
} atoll_builtin;

/// Null past the last file.
const atoll_builtin *_Nullable atoll_builtin_asset(size_t index);
