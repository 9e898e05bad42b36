#include "cluster/reports/load_report.h"
#include "cluster/reports/size_report.h"
#include "harness.h"

#define DISK_BYTES 40u

static const uint8_t golden[DISK_BYTES + 11] =
    "\xff\xff\xff\xff\xff\xff\0\0" /* total */
    "\4\0\0\0\0\0\0\0"             /* free */
    "\3\0\0\0\0\0\0\0"             /* capacity */
    "\2\0\0\0\0\0\0\0"             /* stored */
    "\1\0\0\0\0\0\0\0"             /* counted */
    "\xff\x3f\1\7\0\0\0\0\0\0";    /* slot, is counted, bytes */

static struct disk_use use;
static struct bytes sections;

TEST(golden_bytes)
{
    struct section section;
    struct buf out;
    buf_init(&out, KIB);
    size_report_start(&out, &(struct disk_use){LOAD_FIGURE_MAX + 1, 4, 3, 2, 1});
    size_report_add(&out, &(struct section){7, 16383, true});
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
    CHECK_EQ(size_report_read(buf_bytes(&out), &use, &sections), STATUS_OK);
    CHECK(use.free == 4 && use.capacity == 3 && use.stored == 2 && use.counted == 1);
    CHECK(size_report_next(&sections, &section));
    CHECK(section.bytes == 7 && section.slot == 16383 && section.is_counted);
    CHECK(!size_report_next(&sections, &section));
    buf_deinit(&out);
}

TEST(malformed_reports)
{
    /* Each of these bytes is as high as it may be. */
    static const size_t highest[] = {6, 38, DISK_BYTES + 1, DISK_BYTES + 2, DISK_BYTES + 9};
    for (size_t size = 0; size < sizeof golden; size++) {
        CHECK_EQ(size_report_read(bytes_of(golden, size), &use, &sections),
                 size == DISK_BYTES ? STATUS_OK : STATUS_MALFORMED);
    }
    for (size_t i = 0; i < sizeof highest / sizeof highest[0]; i++) {
        uint8_t wrong[sizeof golden];
        memcpy(wrong, golden, sizeof wrong);
        wrong[highest[i]]++;
        CHECK_EQ(size_report_read(bytes_of(wrong, sizeof wrong), &use, &sections),
                 STATUS_MALFORMED);
    }
}
