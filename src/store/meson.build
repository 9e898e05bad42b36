store_lib = static_library(
    'room_store',
    files(
        'engine_mem.c',
        'engine_rocks.c',
        'engine_rocks_compact.c',
        'engine_rocks_options.c',
        'engine_rocks_orphans.c',
        'engine_rocks_yield.c',
        'frozen.c',
        'row_cache.c',
        'store.c',
        'store_compact.c',
        'store_copy.c',
        'store_fetch.c',
        'store_keys.c',
        'store_queues.c',
        'store_range.c',
        'store_seek.c',
        'store_write_back.c',
    ),
    include_directories: root_inc,
    dependencies: [protocol_dep, config_dep, rocksdb_dep, xxhash_dep],
)
store_dep = declare_dependency(
    link_with: store_lib,
    include_directories: root_inc,
    dependencies: [protocol_dep, config_dep, rocksdb_dep, xxhash_dep],
)
