#include "command/admin/modules.h"

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/rdb/module.h"

/* Returns NULL behind the last. The modules whose types are in dumps come first. */
static const char *module_name(size_t i)
{
    static const char *const others[] = {"search", "timeseries"};
    size_t types = 0;
    while (rdb_modules[types] != NULL) {
        types++;
    }
    return i < types                      ? rdb_modules[i]->name
           : i - types < COUNT_OF(others) ? others[i - types]
                                          : NULL;
}

void modules_write(struct command_call *call, uint8_t resp)
{
    bool has_any =
        !call->client->is_at_sentinel && !command_lacks_level(call->server, LEVEL_MODULE_TYPES);
    size_t count = 0;
    while (has_any && module_name(count) != NULL) {
        count++;
    }
    resp_write_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        resp_write_map(call->reply, resp, 4);
        resp_field_text(call->reply, "name", module_name(i));
        resp_field_integer(call->reply, "ver", RDB_MODULE_VERSION);
        resp_field_text(call->reply, "path", "");
        resp_write_bulk_text(call->reply, "args");
        resp_write_array(call->reply, 0);
    }
}

void modules_append_info(struct buf *out)
{
    for (size_t i = 0; module_name(i) != NULL; i++) {
        buf_printf(out,
                   "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]\r\n",
                   module_name(i),
                   RDB_MODULE_VERSION);
    }
}
