audit_lib = static_library(
    'room_audit',
    files(
        'allowances.c',
        'line.c',
        'log.c',
    ),
    include_directories: root_inc,
    dependencies: [env_dep],
)
audit_dep = declare_dependency(
    link_with: audit_lib,
    include_directories: root_inc,
    dependencies: [env_dep],
)
