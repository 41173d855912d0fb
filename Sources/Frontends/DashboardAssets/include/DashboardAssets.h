// The dashboard's templates and static files, embedded in the program.
#pragma once
#include <stddef.h>

typedef struct {
    /// Relative to this target's folder, such as "static/base.css".
    const char *_Nonnull path;
    const unsigned char *_Nonnull bytes;
    size_t size;
} atoll_asset;

/// Null past the last asset.
const atoll_asset *_Nullable atoll_dashboard_asset(size_t index);
