scripts_lib = static_library(
    'room_scripts',
    files(
        'functions.c',
        'libraries.c',
        'library_changes.c',
        'revocation.c',
        'scripts.c',
        'texts.c',
    ),
    include_directories: root_inc,
    dependencies: [routine_dep],
)
scripts_dep = declare_dependency(
    link_with: scripts_lib,
    include_directories: root_inc,
    dependencies: [routine_dep],
)
