/*
 * RocksDB recovers from ENOSPC by itself, but after EDQUOT it refuses all writes for good, and its
 * C interface can neither resume it nor give it another file system. So the program wraps the calls
 * of libc with which RocksDB takes space, and reports a quota as a full disk (STORE-8).
 */
#ifndef MAIN_QUOTA_H
#define MAIN_QUOTA_H

/* From now on EDQUOT becomes ENOSPC in the whole process. Call it before any thread starts. */
void quota_report_as_full_disk(void);

#endif
