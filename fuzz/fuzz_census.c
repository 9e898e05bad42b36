/* Fuzzes a message about the bytes of groups, and the conclusions that a node draws from it. */
#include "base/assert.h"
#include "model/evict/census_channel.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct channels channels = {0};
    struct census *census = census_create(1);
    struct census_channel *channel = census_channel_create(NULL, &channels, census);
    struct group_usage own = {.range.end = 1, .bytes = KIB, .evictable = KIB, .can_evict = true};
    census_set_limit(census, size > 0 ? data[0] * (uint64_t)KIB : 0);
    census_note(census, 1, 1, &own);
    for (uint32_t node = 2; node <= 3; node++) {
        channels_connected(&channels, node, LEVEL_EVICTION);
        enum status status =
            channels_received(&channels, MESSAGE_CENSUS, node, bytes_of(data, size));
        ensure(status == STATUS_OK || (status == STATUS_MALFORMED && census->group_last == 1));
        census_update(census, 1);
        ensure(census_quota(census, 1) <= (census->excess > 0 ? own.evictable : 0));
        channels_disconnected(&channels, node);
    }
    census_channel_destroy(channel);
    census_destroy(census);
    return 0;
}
