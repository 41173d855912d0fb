#include "CCommit.h"

#define QUOTED(text) #text
#define EXPANDED(macro) QUOTED(macro)

const char *atoll_commit(void) { return EXPANDED(ATOLL_COMMIT); }
