users_lib = static_library(
    'room_users',
    files('lease.c', 'users.c'),
    include_directories: root_inc,
    dependencies: [routine_dep],
)
users_dep = declare_dependency(
    link_with: users_lib,
    include_directories: root_inc,
    dependencies: [routine_dep],
)
