snapshot_lib = static_library(
    'room_snapshot',
    files('message.c', 'receive.c', 'rows.c', 'send.c', 'snapshots.c'),
    include_directories: root_inc,
    dependencies: [format_dep],
)
snapshot_dep = declare_dependency(
    link_with: snapshot_lib,
    include_directories: root_inc,
    dependencies: [format_dep],
)
