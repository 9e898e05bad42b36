#include "gateway/router/reply_kind.h"

#include <string.h>

#include "base/protocol/error_texts.h"

static const struct {
    const char *start;
    enum reply_kind kind;
} codes[] = {
#define CODE(word, kind, cause, advice) {#word " ", REPLY_##kind},
#define MESSAGE(text, cause, advice)
#include "gateway/router/error_codes.def"
#undef CODE
#undef MESSAGE
};

/* Compares an error with a text, up to its first figure, which may differ between builds. */
static bool is_written_from(struct bytes reply, const char *format)
{
    size_t size = strcspn(format, "%");
    return reply_is_error(reply) && reply.size > size && memcmp(reply.data + 1, format, size) == 0;
}

bool reply_asks_for_large_plan(struct bytes reply)
{
    return is_written_from(reply, ERROR_ROWS_TOO_LARGE) ||
           is_written_from(reply, ERROR_VOTE_TOO_LARGE);
}

enum reply_kind reply_kind_of_error(struct bytes reply)
{
    for (size_t i = 0; i < COUNT_OF(codes); i++) {
        if (is_written_from(reply, codes[i].start)) {
            return codes[i].kind;
        }
    }
    return REPLY_OTHER_ERROR;
}
