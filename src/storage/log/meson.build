log_lib = static_library(
    'room_log',
    files(
        'log.c',
        'log_cipher.c',
        'log_files.c',
        'log_format.c',
        'log_recovery.c',
        'log_segments.c',
    ),
    include_directories: root_inc,
    dependencies: [cipher_dep, store_dep],
)
log_dep = declare_dependency(
    link_with: log_lib,
    include_directories: root_inc,
    dependencies: [cipher_dep, store_dep],
)
