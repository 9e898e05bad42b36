settings_lib = static_library(
    'room_settings',
    files('remembered.c', 'stored.c'),
    include_directories: root_inc,
    dependencies: [routine_dep],
)
settings_dep = declare_dependency(
    link_with: settings_lib,
    include_directories: root_inc,
    dependencies: [routine_dep],
)
