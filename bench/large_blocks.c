/* Times how malloc grows a large value. src/program/main/README.md has the commands and the
 * results. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#define FIRST_BYTES ((size_t)256 << 10)
#define LAST_BYTES ((size_t)64 << 20)
#define VALUES 40
#define VALUES_KEPT 4

static double cpu_ms(void)
{
    return 1000.0 * (double)clock() / CLOCKS_PER_SEC;
}

int main(void)
{
    static char *values[VALUES_KEPT];
    double realloc_ms = 0;
    for (int i = 0; i < VALUES; i++) {
        char *value = NULL;
        for (size_t filled = 0, size = FIRST_BYTES; size <= LAST_BYTES; filled = size, size *= 2) {
            double start_ms = cpu_ms();
            value = realloc(value, size);
            realloc_ms += cpu_ms() - start_ms;
            if (value == NULL) {
                abort();
            }
            memset(value + filled, i + 1, size - filled);
        }
        free(values[i % VALUES_KEPT]);
        values[i % VALUES_KEPT] = value;
    }
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage);
    printf("%.1f ms a value, %.1f of them in realloc; peak %ld MiB\n",
           cpu_ms() / VALUES,
           realloc_ms / VALUES,
           usage.ru_maxrss / 1024);
    return 0;
}
