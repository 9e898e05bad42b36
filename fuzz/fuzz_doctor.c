/* Fuzzes checkups and their health reports. Whatever is accepted must get a valid diagnosis. */
#include <stddef.h>
#include <stdint.h>

#include "base/protocol/resp_reply.h"
#include "planning/doctor/diagnosis.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct checkup checkup;
    struct diagnosis diagnosis;
    struct buf out;
    size_t reply_size = 0;
    struct map *map = checkup_read(bytes_of(data, size), &checkup);
    if (map == NULL) {
        return 0;
    }
    buf_init(&out, SIZE_MAX / 2);
    diagnosis_init(&diagnosis, &checkup);
    diagnosis_write(&diagnosis, 3, &out);
    ensure(resp_reply_size(buf_bytes(&out), &reply_size) == STATUS_OK && reply_size == out.size);
    diagnosis_print(&diagnosis, &out);
    for (size_t i = reply_size; i < out.size; i++) {
        ensure(out.data[i] >= ' ' || out.data[i] == '\n');
    }
    checkup_write(&checkup, &out);
    buf_deinit(&out);
    diagnosis_deinit(&diagnosis);
    checkup_deinit(&checkup);
    map_destroy(map);
    return 0;
}
