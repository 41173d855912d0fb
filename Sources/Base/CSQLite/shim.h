#pragma once
#include <sqlite3.h>

// Disables the checkpoint that closing the last connection runs. Swift cannot call the variadic sqlite3_db_config.
static inline int atoll_sqlite_skip_final_checkpoint(sqlite3 *database) {
    return sqlite3_db_config(database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, (int *)0);
}
