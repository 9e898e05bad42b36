backups_lib = static_library(
    'room_backups',
    files(
        'backups.c',
        'downloads.c',
        'load_limits.c',
        'loading.c',
        'phases.c',
        'records.c',
        'standby.c',
        'switchover.c',
    ),
    include_directories: root_inc,
    dependencies: [scripts_dep, search_dep, users_dep, doctor_dep],
)
backups_dep = declare_dependency(
    link_with: backups_lib,
    include_directories: root_inc,
    dependencies: [scripts_dep, search_dep, users_dep, doctor_dep],
)
