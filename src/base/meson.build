base_lib = static_library(
    'room_base',
    files(
        'assert.c',
        'blob.c',
        'bytes.c',
        'crc.c',
        'deadlines.c',
        'decimal.c',
        'decimal_double.cc',
        'distinct.c',
        'escape.c',
        'fiber.c',
        'glob.c',
        'hash_index.c',
        'mem.c',
        'omap.c',
        'prng.c',
        'quoted.c',
        'shared.c',
        'siphash.c',
        'stat.c',
        'status.c',
        'yield.c',
    ),
    include_directories: root_inc,
    implicit_include_directories: false, # This folder's endian.h would hide the system's.
    dependencies: [isal_dep, xxhash_dep],
)
base_dep = declare_dependency(
    link_with: base_lib,
    include_directories: root_inc,
    dependencies: [isal_dep, xxhash_dep],
)
