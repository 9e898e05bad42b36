/*
 * In the archive of `make dist` the program is bundled with its libraries and their loader. They
 * then run on a system whose configuration and plug-ins were made for other libraries.
 */
#ifndef MAIN_BUNDLE_H
#define MAIN_BUNDLE_H

/* These lie below the folder into which the archive was unpacked. */
#define BUNDLE_LAUNCHER "/bin/dougong"
#define BUNDLE_PROGRAM "/lib/dougong/dougong"
/* The kernel names a process after the file that it has executed, which is the loader. */
#define BUNDLE_LOADER "/lib/dougong/loader/dougong"

/*
 * Keeps the libraries from loading the system's plug-ins, if the launcher has started this process
 * (MAIN-12). `program` is argv[0]. It must be called before any use of names or of OpenSSL.
 */
void bundle_isolate(const char *program);

/* Returns the file to execute for another process of this program. */
const char *bundle_own_executable(void);

#endif
