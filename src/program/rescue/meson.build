rescue_lib = static_library(
    'room_rescue',
    files(
        'catalog.c',
        'choice.c',
        'inert_env.c',
        'ledger.c',
        'rescue.c',
        'standby.c',
        'verdict.c',
    ),
    include_directories: root_inc,
    dependencies: [node_dep, backup_dep],
)
rescue_dep = declare_dependency(
    link_with: rescue_lib,
    include_directories: root_inc,
    dependencies: [node_dep, backup_dep],
)
