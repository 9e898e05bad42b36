env_lib = static_library(
    'room_env',
    files(
        'env.c',
        'io_policy.c',
        'shares.c',
        'timers.c',
    ),
    include_directories: root_inc,
    dependencies: [base_dep],
)
env_dep = declare_dependency(
    link_with: env_lib,
    include_directories: root_inc,
    dependencies: [base_dep],
)
