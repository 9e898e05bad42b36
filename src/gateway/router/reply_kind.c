#include "gateway/router/reply_kind.h"

#include <string.h>

/* Released builds send and expect these codes, so none may change. */
static const struct {
    const char *start;
    enum reply_kind kind;
} codes[] = {
    {"-ERR ", REPLY_INVALID},
    {"-NOSCRIPT ", REPLY_INVALID},
    {"-UNKNOWNRESULT ", REPLY_UNKNOWN},
    {"-CLUSTERDOWN ", REPLY_TRANSIENT},
    {"-TRYAGAIN ", REPLY_TRANSIENT},
    {"-MISCONF ", REPLY_NO_SPACE},
    {"-OOM ", REPLY_OOM},
    {"-NOSESSION ", REPLY_NO_SESSION},
    {"-FENCED ", REPLY_FENCED},
};

enum reply_kind reply_kind_of_error(struct bytes reply)
{
    for (size_t i = 0; i < COUNT_OF(codes); i++) {
        size_t size = strlen(codes[i].start);
        if (reply.size >= size && memcmp(reply.data, codes[i].start, size) == 0) {
            return codes[i].kind;
        }
    }
    return REPLY_OTHER_ERROR;
}
