#pragma once

// The commit that the program was built from, or "" if the build did not set ATOLL_COMMIT.
const char *_Nonnull atoll_commit(void);
