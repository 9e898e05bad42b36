members_lib = static_library(
    'room_members',
    files('orders.c', 'recovery.c'),
    include_directories: root_inc,
    dependencies: [backups_dep, recovery_dep],
)
members_dep = declare_dependency(
    link_with: members_lib,
    include_directories: root_inc,
    dependencies: [backups_dep, recovery_dep],
)
