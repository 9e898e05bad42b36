# RocksDB's own release build has no type information, so a derived class cannot have any either.
store_cpp_args = []
if not cc.has_function('_ZTIN7rocksdb18EncryptionProviderE', dependencies: rocksdb_dep)
    assert(cc.has_function('rocksdb_open', dependencies: rocksdb_dep), 'RocksDB cannot be linked')
    store_cpp_args += '-fno-rtti'
endif

# In RocksDB 11 a prefix extractor has one callback less.
store_c_args = []
if cc.compiles(
    '#include <rocksdb/c.h>\nvoid f(void) { rocksdb_slicetransform_create(0, 0, 0, 0, 0); }',
    dependencies: rocksdb_dep,
)
    store_c_args += '-DDOUGONG_ROCKS_WITHOUT_IN_RANGE'
endif

store_lib = static_library(
    'room_store',
    files(
        'engine_mem.c',
        'engine_rocks.c',
        'engine_rocks_compact.c',
        'engine_rocks_files.cc',
        'engine_rocks_filter.cc',
        'engine_rocks_flush.cc',
        'engine_rocks_formats.cc',
        'engine_rocks_level_0.c',
        'engine_rocks_options.c',
        'engine_rocks_orphans.c',
        'engine_rocks_tables.cc',
        'engine_rocks_yield.c',
        'file_cipher.c',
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
    c_args: store_c_args,
    cpp_args: store_cpp_args,
    # The headers of RocksDB went over to C++20 during version 10.
    override_options: rocksdb_dep.version().version_compare('>=10') ? ['cpp_std=c++20'] : [],
    include_directories: root_inc,
    dependencies: [protocol_dep, config_dep, cipher_dep, rocksdb_dep, xxhash_dep],
)
store_dep = declare_dependency(
    link_with: store_lib,
    include_directories: root_inc,
    dependencies: [protocol_dep, config_dep, cipher_dep, rocksdb_dep, xxhash_dep],
)
